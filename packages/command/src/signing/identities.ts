import { readdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { errorText } from '@tserf/core/internal';
import { readKeyLine } from '@tserf/signing';
import type { Io } from '../output/io.js';
import { CommandError } from '../output/output.js';
import {
  derivePublicKey,
  type PrivateKeyFile,
  publicKeyOf,
  readPrivateKey,
  readPublicKey,
  withoutComment,
} from './key-file.js';
import { runOpenSsh } from './openssh.js';
import { readSshSettings, type SshSettings } from './ssh-settings.js';

/** One of the user's SSH keys or certificates, with everything needed to sign with it. */
export interface Identity {
  /** The display name: a path, or a description of a key in ssh-agent. */
  readonly name: string;
  /** The public key or certificate, in the format of a `.pub` file. */
  readonly line: string;
  /**
   * The public key to sign with. Differs from `line` for a certificate that is not in ssh-agent.
   */
  readonly signingLine: string;
  /** Undefined for a key in ssh-agent. */
  readonly file: PrivateKeyFile | undefined;
  /** The environment for ssh-keygen. */
  readonly env: Io['env'];
}

/** The result of a search for SSH keys. */
export interface Keys {
  /** In the order that ssh tries them. */
  readonly identities: readonly Identity[];
  /** Keys whose public part is also encrypted. `unlock` prompts for the passphrase. */
  readonly locked: readonly { readonly name: string; unlock(): Promise<Identity[]> }[];
  /** Explains why other keys or agents cannot be used. */
  readonly problems: readonly string[];
}

/**
 * Finds the keys that ssh would use for an RPC address, plus the other keys in `~/.ssh` unless
 * `IdentitiesOnly` is set. Keys in ssh-agent come first, because they need no passphrase.
 */
export async function findIdentities({ env }: Pick<Io, 'env'>, address?: string): Promise<Keys> {
  const settings = await readSshSettings(env, address);
  const search = await KeySearch.start(settings);
  const others = settings.isIdentitiesOnly ? [] : await keyFilesIn(settings.dir);
  const configured = settings.identityFiles.map((path) => resolve(path));
  const identities: Identity[] = [];
  for (const path of new Set([...configured, ...others]))
    identities.push(...(await search.keyAt(path)));
  if (!settings.isIdentitiesOnly) identities.push(...search.inAgent);
  for (const path of settings.certificateFiles)
    identities.push(...(await search.certificateAt(path, identities)));
  // A certificate in ssh-agent counts as configured if the key that it certifies is configured.
  identities.push(...search.inAgent.filter(({ line }) => holderOf(line, identities)));
  if (settings.isIdentitiesOnly)
    search.problems.push('other keys were not tried, because IdentitiesOnly is set for this host');

  const ordered = identities.toSorted((a, b) => Number(!!a.file) - Number(!!b.file));
  const keys = ordered.map(({ line }) => withoutComment(line));
  const unique = ordered.filter(({ line }, index) => keys.indexOf(withoutComment(line)) === index);
  return { identities: unique, locked: search.locked, problems: search.problems };
}

/**
 * Loads the identity in a user-specified file, followed by the certificate `PATH-cert.pub` if it
 * exists. The file may also be a public key or a certificate whose private key is next to it or in
 * ssh-agent.
 *
 * @throws {CommandError} If the file yields no usable key.
 */
export async function identitiesIn(
  path: string,
  { env }: Pick<Io, 'env'>,
  address: string | undefined,
): Promise<[Identity, ...Identity[]]> {
  if (path.includes('PRIVATE KEY'))
    throw new CommandError('-identity and $TSERF_IDENTITY take the path of a key, not its content');
  const search = await KeySearch.start(await readSshSettings(env, address));
  const found = await search.keyAt(path);
  const unlocked = await search.locked[0]?.unlock().catch((error) => {
    throw new CommandError(`cannot sign with ${path}: ${errorText(error)}`);
  });
  const [first, ...more] = unlocked ?? found;
  if (first !== undefined) return [first, ...more];
  const reason = search.problems.findLast((problem) => problem.startsWith(`${path}: `));
  throw new CommandError(`cannot sign with ${reason ?? `${path}: no such file`}`);
}

/** Reads key files and collects the reasons why some cannot be used. */
class KeySearch {
  readonly inAgent: Identity[] = [];
  readonly locked: Keys['locked'][number][] = [];
  readonly problems: string[];
  readonly #env: Io['env'];

  private constructor({ env, problems }: SshSettings) {
    this.#env = env;
    this.problems = [...problems];
  }

  static async start(settings: SshSettings): Promise<KeySearch> {
    const search = new KeySearch(settings);
    const { env } = settings;
    const listed = await runOpenSsh('ssh-add', ['-L'], { env }).catch((error) => {
      // Report only real failures. An ssh-agent with no keys exits with an error but prints nothing
      // on stderr. `ssh-add` runs even without SSH_AUTH_SOCK, because the agent on Windows doesn't
      // need that variable.
      if (env['SSH_AUTH_SOCK'] && errorText(error) !== '')
        search.problems.push(`ssh-agent at ${env['SSH_AUTH_SOCK']}: ${errorText(error)}`);
      return '';
    });
    for (const line of listed.split(/\r?\n/).filter(Boolean)) {
      const [type, , ...comment] = line.split(' ');
      const name = `${comment.join(' ') || type} in ssh-agent`;
      search.inAgent.push({ name, line, signingLine: line, file: undefined, env });
    }
    return search;
  }

  /**
   * Resolves `IdentityFile PATH` to a key and its certificate. Returns an empty list if the file
   * does not exist.
   */
  async keyAt(path: string): Promise<Identity[]> {
    try {
      // A pipe, as in `-identity=<(…)`, can be read only once.
      const isPublic = path.endsWith('.pub');
      const file = isPublic ? undefined : await readPrivateKey(path);
      if (file === undefined) return await this.#publicKeyAt(path, isPublic ? path : `${path}.pub`);
      const line = await publicKeyOf(file, this.#env);
      if (line !== undefined) return await this.#identitiesOf(file, line);
      const unlock = async () => this.#identitiesOf(file, await derivePublicKey(file, this.#env));
      this.locked.push({ name: path, unlock });
      return [];
    } catch (error) {
      // The key may still be in ssh-agent, or the file may be a public key without the usual
      // extension.
      const held = (await readPublicKey(`${path}.pub`)) ?? (await readPublicKey(path));
      const holder = held === undefined ? undefined : holderOf(held, this.inAgent);
      if (held !== undefined && holder !== undefined)
        return [{ ...holder, name: path, line: held }];
      this.problems.push(`${path}: ${errorText(error)}`);
      return [];
    }
  }

  /** Loads a certificate, provided that its key is in ssh-agent or in `keys`. */
  async certificateAt(path: string, keys: readonly Identity[]): Promise<Identity[]> {
    const line = await readPublicKey(path);
    if (line === undefined) return [];
    const holder = holderOf(line, [...this.inAgent, ...keys]);
    if (holder !== undefined) return [{ ...holder, name: path, line }];
    this.problems.push(`${path}: ${whyNoHolder(line)}`);
    return [];
  }

  async #publicKeyAt(path: string, publicPath: string): Promise<Identity[]> {
    const line = await readPublicKey(publicPath);
    if (line === undefined) return [];
    const privatePath = path.replace(/(-cert)?\.pub$/, '');
    const isInAgent = holderOf(line, this.inAgent) !== undefined;
    const beside = isInAgent || privatePath === path ? [] : await this.keyAt(privatePath);
    const key = await this.certificateAt(publicPath, beside);
    return [...key, ...(await this.certificateAt(`${path}-cert.pub`, key))];
  }

  async #identitiesOf(file: PrivateKeyFile, line: string): Promise<Identity[]> {
    const holder = holderOf(line, this.inAgent) ?? { signingLine: line, file, env: this.#env };
    const key = { ...holder, name: file.path, line };
    return [key, ...(await this.certificateAt(`${file.path}-cert.pub`, [key]))];
  }
}

/** Finds the identity that can sign for this key or certificate. */
function holderOf(line: string, identities: readonly Identity[]): Identity | undefined {
  const plain = plainKeyOf(line);
  return plain === undefined
    ? undefined
    : identities.find((each) => plainKeyOf(each.line) === plain);
}

function plainKeyOf(line: string): string | undefined {
  try {
    return readKeyLine(line).bytes.toString('base64');
  } catch {
    return undefined;
  }
}

function whyNoHolder(line: string): string {
  try {
    readKeyLine(line);
    return 'its private key is neither in a file nor in ssh-agent';
  } catch (error) {
    return errorText(error);
  }
}

/**
 * Lists private keys that have a default name or a matching `.pub` file. A `.pub` file on its own
 * is someone else's key.
 */
async function keyFilesIn(dir: string): Promise<string[]> {
  const names: readonly string[] = await readdir(dir).catch(() => []);
  return names
    .filter((name) => /^id_\w+$/.test(name) || names.includes(`${name}.pub`))
    .map((name) => join(dir, name));
}
