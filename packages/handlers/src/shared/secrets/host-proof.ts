import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { withDiskTimeout } from '@tserf/agent/experimental';
import { replaceFile } from '@tserf/agent/plugin';

/**
 * The signature namespace. It cannot be confused with the role of any spec, and SSH's own
 * signatures use a different format.
 */
export const keyNamespace = 'receiver-key@tserf';

/**
 * Builds the statement that a machine signs with its SSH host keys. It binds a public key (`age1…`)
 * to a node name and a trust domain (`cluster`).
 */
export function keyStatement(claim: Readonly<Record<'cluster' | 'node' | 'key', string>>): string {
  return JSON.stringify([claim.cluster, claim.node, claim.key]);
}

/**
 * The paths of the host keys. All key types are used, because an operator's `known_hosts` may list
 * only one of them.
 */
const hostKeys = (root: string) =>
  ['ed25519', 'ecdsa', 'rsa'].map((type) => join(root, `/etc/ssh/ssh_host_${type}_key`));

/**
 * Signs a statement with each SSH host key in `/etc/ssh` that this process can read, which usually
 * requires root. Never rejects.
 *
 * @param root The directory that `/etc/ssh` is resolved against.
 * @returns One base64 signature per key. Empty if there are no readable keys or `ssh-keygen` is
 *   missing.
 */
export async function signAsHost(statement: string, root = '/'): Promise<string[]> {
  const sign = (key: string) =>
    new Promise<string>((resolve) => {
      const args = ['-q', '-Y', 'sign', '-n', keyNamespace, '-f', key];
      // Omit SSH_AUTH_SOCK, so that only the key file can sign.
      const options = { env: { PATH: process.env['PATH'] }, timeout: 5_000 };
      execFile('ssh-keygen', args, options, (error, armored) =>
        resolve(error ? '' : armored.replace(/^-----.*$|\n/gm, '')),
      )
        .stdin?.on('error', () => {})
        .end(statement);
    });
  return (await Promise.all(hostKeys(root).map(sign))).filter(Boolean);
}

const savedIn = (dir: string) => join(dir, 'secret.key.signed');

/**
 * Saves host signatures for an agent that cannot read the host keys itself. Rejects if the file
 * cannot be written.
 *
 * @param dir The directory that contains the node's key.
 */
export function saveSignatures(dir: string, statement: string, signatures: readonly string[]) {
  return replaceFile(savedIn(dir), [statement, ...signatures].join('\n'), 0o600);
}

/**
 * Returns a function that resolves to the machine's signatures for a statement, and its host
 * certificates, in base64.
 */
export function hostProofIn(dir: string) {
  const textOf = (path: string) => readFile(path, 'utf8').catch(() => '');
  let own: { readonly statement: string; readonly signatures: Promise<string[]> } | undefined;
  return async (statement: string, root: string): Promise<string[]> => {
    // Certificates are renewed often, so they are read each time instead of being cached with the
    // signatures.
    const read = () => Promise.all(hostKeys(root).map((key) => textOf(`${key}-cert.pub`)));
    const lines = await withDiskTimeout(root, read).catch(() => undefined);
    if (lines === undefined) return [];
    if (own?.statement !== statement) own = { statement, signatures: signAsHost(statement, root) };
    let signatures = await own.signatures;
    const [signed, ...saved] = (await textOf(savedIn(dir))).split('\n');
    if (signatures.length === 0 && signed === statement) signatures = saved;
    if (signatures.length === 0) return [];
    return [...signatures, ...lines.flatMap((line) => line.split(/\s+/)[1] ?? [])];
  };
}
