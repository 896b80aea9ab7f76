import { generateKeyPairSync, sign, verify } from 'node:crypto';
import type { SignedCommand } from './signed-command.js';

/**
 * Creates a ticket issuer for one command, which must include the returned `ticketKey`. A ticket is
 * a node's name, signed with this key. All targets see the command, but each sees only its own
 * ticket, so none can replay the command on another node.
 */
export function newTickets() {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const { x: ticketKey = '' } = publicKey.export({ format: 'jwk' });
  const ticketFor = (node: string) =>
    sign(null, Buffer.from(node), privateKey).toString('base64url');
  return { ticketKey, ticketFor };
}

/**
 * Returns the reason why a ticket is not valid for this node, or undefined if it is valid.
 *
 * @throws {Error} If the command has no valid `ticketKey`.
 */
export function ticketRefusal(
  command: SignedCommand,
  node: string,
  ticket: string,
): string | undefined {
  const x = String(command['ticketKey']);
  const key = { format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x } } as const;
  const isValid = verify(null, Buffer.from(node), key, Buffer.from(ticket, 'base64url'));
  return isValid ? undefined : 'the signer did not send the command to this node';
}
