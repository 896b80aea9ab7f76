/**
 * The `@tserf/handlers/shared/secrets` entry point. It lets `tserf init` create a node's secrets
 * key and sign it with the SSH host keys.
 */

export { keyStatement, saveSignatures, signAsHost } from './host-proof.js';
export { nodeKeyIn } from './node-key.js';
