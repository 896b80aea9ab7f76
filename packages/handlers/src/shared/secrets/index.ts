/** The entry point `@tserf/handlers/shared/secrets`: the key with which a node receives secrets, for `tserf init`. */

export { keyStatement, saveSignatures, signAsHost } from './host-proof.js';
export { nodeKeyIn } from './node-key.js';
