import { generateKeyPairSync, sign, verify } from 'node:crypto';
import type { OrderFields } from './signed-order.js';

/**
 * Makes tickets for one order, which must contain `ticketKey`. A ticket is the name of a node, signed with this key. All receivers know the
 * order, but each knows only its own ticket, so they cannot use the order on other nodes.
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
 * @throws {Error} when the order has no valid `ticketKey`
 */
export function ticketRefusal(
  order: OrderFields,
  node: string,
  ticket: string,
): string | undefined {
  const x = String(order['ticketKey']);
  const key = { format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x } } as const;
  const isValid = verify(null, Buffer.from(node), key, Buffer.from(ticket, 'base64url'));
  return isValid ? undefined : 'the signer has not sent the order to this node';
}
