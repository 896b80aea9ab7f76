import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fromDisk, replaceFile } from '@tserf/agent/plugin';

/** No spec has this role, and SSH itself signs in another format. */
export const keyNamespace = 'receiver-key@tserf';

/** What a machine signs with its SSH host keys. */
export function keyStatement(claim: Readonly<Record<'cluster' | 'node' | 'key', string>>): string {
  return JSON.stringify([claim.cluster, claim.node, claim.key]);
}

/** The `known_hosts` of an operator may have only one of them. */
const hostKeys = (root: string) =>
  ['ed25519', 'ecdsa', 'rsa'].map((type) => join(root, `/etc/ssh/ssh_host_${type}_key`));

/** A signature in base64 for each host key that this process can read; none without `ssh-keygen`. */
export async function signAsHost(statement: string, root = '/'): Promise<string[]> {
  const sign = (key: string) =>
    new Promise<string>((resolve) => {
      const args = ['-q', '-Y', 'sign', '-n', keyNamespace, '-f', key];
      // Without SSH_AUTH_SOCK, so that only the file can sign.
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

/** For an agent that cannot read the host keys. `dir` is that of the node's key. */
export function saveSignatures(dir: string, statement: string, signatures: readonly string[]) {
  return replaceFile(savedIn(dir), [statement, ...signatures].join('\n'), 0o600);
}

/** The returned function resolves to the signatures of the machine for a statement, and its host certificates, in base64. */
export function hostProofIn(dir: string) {
  const textOf = (path: string) => readFile(path, 'utf8').catch(() => '');
  let own: { readonly statement: string; readonly signatures: Promise<string[]> } | undefined;
  return async (statement: string, root: string): Promise<string[]> => {
    // Certificates are renewed often, so they are not a part of the signatures.
    const read = () => Promise.all(hostKeys(root).map((key) => textOf(`${key}-cert.pub`)));
    const lines = await fromDisk(root, read).catch(() => undefined);
    if (lines === undefined) return [];
    if (own?.statement !== statement) own = { statement, signatures: signAsHost(statement, root) };
    let signatures = await own.signatures;
    const [signed, ...saved] = (await textOf(savedIn(dir))).split('\n');
    if (signatures.length === 0 && signed === statement) signatures = saved;
    if (signatures.length === 0) return [];
    return [...signatures, ...lines.flatMap((line) => line.split(/\s+/)[1] ?? [])];
  };
}
