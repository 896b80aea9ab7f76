import { execFile } from 'node:child_process';
import { isAbsolute } from 'node:path';
import { expandHome } from '@tserf/agent/experimental';
import type { Io } from '@tserf/command';
import { CommandError } from '@tserf/command';
import { parseSshAddress, readRememberedServers } from '@tserf/command/ssh';
import { isSignedBy, readKey, readSignature, type SshKey } from '@tserf/signing';
import type { ClaimedKeys } from '../secrets/claims.js';
import { keyNamespace, keyStatement } from '../secrets/host-proof.js';

type Claim = ClaimedKeys['claims'][number] & { readonly cluster: string };

interface Verdict {
  /** The name of the known host. */
  readonly host?: string;
  /** Omitted if the result is inconclusive. */
  readonly isSigned?: boolean;
}

/**
 * Checks whether a node's key was signed by the host that `ssh NODE` would trust or, if there is
 * none, by the host at which the user has set up the node. `file` overrides the known hosts files
 * that `ssh` uses.
 */
export async function checkHost(
  claim: Claim,
  file: string | undefined,
  { env }: Pick<Io, 'env'>,
): Promise<Verdict> {
  const { cluster, node, proof } = claim;
  // The name is untrusted, and must not be an option, a pattern, or USER@HOST.
  if (proof.length === 0 || !/^[a-z\d][\w.-]{0,252}$/i.test(node)) return {};
  const byName = await checkDestination(claim, [node], file, env);
  if (byName.isSigned !== undefined) return byName;
  const server = readRememberedServers(env, cluster).find((each) => each.node === node);
  if (server === undefined) return {};
  return checkDestination(claim, parseSshAddress(server.address).destination, file, env);
}

async function checkDestination(
  { cluster, node, key, proof }: Claim,
  destination: readonly string[],
  file: string | undefined,
  env: Io['env'],
): Promise<Verdict> {
  const config = await outputOf('ssh', ['-G', ...destination], env);
  const setting = (name: string) => new RegExp(`^${name} (.+)$`, 'm').exec(config)?.[1];
  const [alias, name, port] = ['hostkeyalias', 'hostname', 'port'].map(setting);
  if (name === undefined) return {};
  const host = alias ?? (port === '22' ? name : `[${name}]:${port}`);
  const usual = ['user', 'global'].flatMap(
    (scope) => setting(`${scope}knownhostsfile`)?.split(' ') ?? [],
  );
  const paths = file ? [file] : usual.filter((path) => path !== 'none').map(expandHome);
  // Give up if a revocation could be stored somewhere that this code cannot read: in a binary list,
  // in a command's output, or at a path with a space.
  const isPartial = !file && (setting('knownhostscommand') || !paths.every(isAbsolute));
  if (isPartial || setting('revokedhostkeys')) return {};
  const found = paths.map((path) => outputOf('ssh-keygen', ['-F', host, '-f', path], env));
  const text = (await Promise.all(found)).join('\n');
  const lines = [...text.matchAll(/^[ \t]*(@\S+[ \t]+|)[^\s#@]\S*[ \t]+\S+[ \t]+(\S+)/gm)];
  const keysWith = (marker: string) =>
    lines.filter((line) => line[1]?.trim() === marker).map((line) => line[2]);
  const has = (marker: string, bytes: Buffer) =>
    keysWith(marker).includes(bytes.toString('base64'));

  const parts = proof.slice(0, 6).map((part) => Buffer.from(part.slice(0, 16_384), 'base64'));
  const readAll = <T>(read: (part: Buffer) => T | undefined) =>
    parts.flatMap((part) => {
      try {
        return read(part) ?? [];
      } catch {
        return [];
      }
    });
  const isAuthority = ({ bytes }: SshKey) =>
    has('@cert-authority', bytes) && !has('@revoked', bytes);
  const isKnown = (signer: SshKey) =>
    has('', signer.bytes) ||
    readAll((part) =>
      certifies(readKey(part, 'host'), signer, alias ?? name, isAuthority),
    ).includes(true);
  const statement = keyStatement({ cluster, node, key });
  const signatures = readAll(readSignature);
  // Match by substring, because a revoked certificate embeds its key.
  const isRevoked = (signer: SshKey) =>
    keysWith('@revoked').some((each = '') =>
      Buffer.from(each, 'base64').includes(fieldsOf(signer)),
    );
  if (signatures.some((each) => isRevoked(each.key))) return { host, isSigned: false };
  if (signatures.some((each) => isKnown(each.key) && each.isFor(statement, keyNamespace)))
    return { host, isSigned: true };
  // As in ssh, a host that has neither a known key nor a valid certificate is treated as unknown,
  // not as an error.
  return keysWith('').length > 0 ? { host, isSigned: false } : {};
}

/** A key's bytes without the leading type name. */
const fieldsOf = ({ bytes, type }: SshKey) => bytes.subarray(4 + type.length);

/** Whether the first argument is a valid host certificate for `host` and `key`. */
function certifies(
  { bytes, certificate }: SshKey,
  key: SshKey,
  host: string,
  trusts: (key: SshKey) => boolean,
) {
  if (certificate === undefined || !bytes.equals(key.bytes)) return false;
  const { principals, validAfterMs, validBeforeMs, authority, signed, signature } = certificate;
  const nowMs = Date.now();
  const isValid = principals.includes(host) && validAfterMs <= nowMs && nowMs < validBeforeMs;
  return isValid && trusts(authority) && isSignedBy(authority, signed, signature);
}

/**
 * Runs a command and returns its output even if it fails, so that a corrupt line in a known hosts
 * file cannot hide a revoked key. Returns an empty string if the executable is missing.
 */
function outputOf(executable: string, args: string[], env: Io['env']) {
  return new Promise<string>((resolve, reject) =>
    execFile(executable, args, { env, timeout: 30_000 }, (error, output) =>
      error?.killed
        ? reject(new CommandError(`"${executable} ${args.join(' ')}" did not exit within 30 s`))
        : resolve(output),
    ),
  );
}
