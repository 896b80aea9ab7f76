// The Node.js version bundled with the server packages. To upgrade it, see
// docs/internals/releasing.md.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';

export const nodeVersion = '26.15.1';

/**
 * The `dist.integrity` of each `node-linux-ARCH` npm package at that version.
 * @type {Readonly<Record<string, string>>}
 */
const integrities = {
  x64: 'sha512-82fwYN3CqtVzekJVN9X42nvUc15qwR7kfgT0+njmxH/edUbwyqicOE+8pZ0CMxFqb1lZRi6kUjpoN7JQ5fkmLQ==',
  arm64:
    'sha512-NK7EaNKQmgpHGI3bk48eZsXdgLUlg5Bj3kFw0xZqdDcNnZqlIZzcmUeR9NmMTIanFSIpVzrcTi9zOzfdFoyxFQ==',
};

/** Throws unless the file is the pinned npm package for this architecture. */
export function verifyNodeArchive(/** @type {string} */ path, /** @type {string} */ arch) {
  const actual = `sha512-${createHash('sha512').update(readFileSync(path)).digest('base64')}`;
  if (actual === integrities[arch]) return;
  throw new Error(
    `${path} is not the Node.js that tools/release/bundled-node.mjs pins: expected ${integrities[arch]}, got ${actual}`,
  );
}
