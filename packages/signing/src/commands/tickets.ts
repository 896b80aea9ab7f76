import { generateKeyPairSync, sign, verify } from 'node:crypto';
import type { SignedCommand } from './signed-command.js';

/**
 * Makes tickets for one command, which must contain `ticketKey`. A ticket is the name of a node, signed with this key. All targets know the
 * command, but each knows only its own ticket, so they cannot use the command on other nodes.
 */
export function newTickets() {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const { x: ticketKey = '' } = publicKey.export({ format: 'jwk' });
  const ticketFor = (node: string) =>
    sign(null, Buffer.from(node), privateKey).toString('base64url');
  return { ticketKey, ticketFor };
}

/**
 * Why a ticket is not the one for this node; undefined if it is.
 *
 * @throws {Error} when the command has no valid `ticketKey`
 */
export function ticketRefusal(
  command: SignedCommand,
  node: string,
  ticket: string,
): string | undefined {
  const x = String(command['ticketKey']);
  const key = { format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x } } as const;
  const isValid = verify(null, Buffer.from(node), key, Buffer.from(ticket, 'base64url'));
  return isValid ? undefined : 'the signer has not sent the command to this node';
}
