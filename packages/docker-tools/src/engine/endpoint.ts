import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { errorText, OperationError } from '@tserf/core/internal';

type Environment = Readonly<Record<string, string | undefined>>;

export interface EngineOptions {
  /** An engine's address, as for `docker --host`. It overrides `DOCKER_HOST` and any context. */
  readonly host?: string | undefined;
  /** The environment in which `docker` would run. Defaults to that of this process. */
  readonly env?: Environment | undefined;
  /**
   * Ends the `docker` processes that carry the connections. They normally end by themselves, but one
   * whose engine has stalled would outlive this process.
   */
  readonly signal?: AbortSignal | undefined;
}

/** The engine that the `docker` CLI has selected. */
export interface Endpoint {
  /** For example, `unix:///var/run/docker.sock` or `ssh://ada@build-1`. */
  readonly host: string;
  /** The address, and what selected it, as in `ssh://ada@build-1 (context build)`. */
  readonly name: string;
  /** Keeps the CLI with this engine, even if someone runs `docker context use` in the meantime. */
  readonly env: Environment;
  readonly route: Route;
  readonly signal?: AbortSignal | undefined;
}

/** How to connect: directly, or through the CLI, which knows about TLS and SSH. */
type Route =
  | { readonly kind: 'socket'; readonly path: string }
  | { readonly kind: 'tcp'; readonly host: string; readonly port: number }
  | { readonly kind: 'cli' };

/** A Docker context. The one named `default` stands for `DOCKER_HOST`, or the standard socket. */
interface Context {
  readonly name: string;
  readonly host: string;
}

const standardHost =
  process.platform === 'win32' ? 'npipe:////./pipe/docker_engine' : 'unix:///var/run/docker.sock';

/** The CLI only reads a few files to answer. */
const inspectTimeoutMs = 15_000;

/**
 * Asks the `docker` CLI which engine it would use. Without the CLI, accepts only setups in which
 * there is no doubt about that. Rejects with `OperationError`.
 */
export async function findEndpoint(options: EngineOptions): Promise<Endpoint> {
  const { host, env = process.env, signal } = options;
  if (host === '') throw new OperationError('INVALID', 'the address of the Docker Engine is empty');
  const chosen = host === undefined ? env : pinned(env, { name: 'default', host });
  const inspected = await currentContext(chosen);
  const context = inspected ?? (await contextWithoutCli(chosen));
  const name = contextName(context, env);
  const route =
    socketRoute(context.host) ??
    (inspected === undefined ? tcpRoute(context.host, name, chosen) : { kind: 'cli' });
  await refuseRouting(context.host, name, chosen);
  return { host: context.host, name, env: pinned(chosen, context), route, signal };
}

/**
 * Returns the context that the CLI uses after these global options, or `undefined` if the CLI isn't
 * installed. Rejects with `OperationError`.
 */
export async function currentContext(
  env: Environment,
  options: readonly string[] = [],
): Promise<Context | undefined> {
  const args = [...options, 'context', 'inspect', '--format={{.Name}} {{.Endpoints.docker.Host}}'];
  let reason: string;
  try {
    const { stdout } = await promisify(execFile)('docker', args, {
      env,
      timeout: inspectTimeoutMs,
    });
    const [, name, host] = /^(\S+) (\w+:\/\/\S.*)$/m.exec(stdout) ?? [];
    if (name !== undefined && host !== undefined) return { name, host };
    // Podman's `docker` has no contexts.
    const given = env['DOCKER_HOST'];
    if (given?.startsWith('unix://')) return { name: 'default', host: given };
    reason =
      '"docker context inspect" printed no address (for Podman, set DOCKER_HOST to its socket)';
  } catch (error) {
    const { code, stderr } = error as NodeJS.ErrnoException & { readonly stderr?: string };
    if (code === 'ENOENT') return undefined;
    reason = withoutPasswords(stderr?.trim() || errorText(error).trim());
  }
  throw new OperationError('INVALID', `docker cannot select an engine: ${reason}`, {
    remedy: 'check "docker context ls", and the variables that start with DOCKER_',
  });
}

/** Returns an engine's address, and what selected it unless that was an option. */
export function contextName({ name, host }: Context, env: Environment): string {
  const address = withoutPasswords(host);
  if (name !== 'default') return `${address} (context ${name})`;
  if (host === env['DOCKER_HOST']) return `${address} (DOCKER_HOST)`;
  return host === standardHost ? `${address} (context default)` : address;
}

/** Hides the passwords of any URLs in a text. */
export function withoutPasswords(text: string): string {
  return text.replaceAll(/(:\/\/[^\s/:@]*):[^\s/]*@/g, '$1@');
}

/** Sets only one of the two variables, so that their precedence doesn't matter. */
function pinned(env: Environment, { name, host }: Context): Environment {
  const { DOCKER_HOST: _host, DOCKER_CONTEXT: _context, ...others } = env;
  return { ...others, ...(name === 'default' ? { DOCKER_HOST: host } : { DOCKER_CONTEXT: name }) };
}

async function contextWithoutCli(env: Environment): Promise<Context> {
  const host = env['DOCKER_HOST'];
  if (host) return { name: 'default', host };
  const name = env['DOCKER_CONTEXT'] || (await readSettings(env)).currentContext || 'default';
  if (name !== 'default') throw missingCliError(`the Docker context "${name}"`);
  return { name, host: standardHost };
}

/**
 * A proxy may choose the engine by a request's path or headers. The CLI adds those to its own
 * requests, but not to the ones that it passes on.
 */
async function refuseRouting(host: string, name: string, env: Environment): Promise<void> {
  if (!host.startsWith('tcp://')) return;
  const refuse = (what: string) =>
    new OperationError('INVALID', `cannot reach the Docker Engine at ${name} with ${what}`, {
      remedy: 'select an address that needs neither a path nor headers, such as ssh://HOST',
    });
  if (/^tcp:\/\/[^/]*\/./.test(host)) throw refuse('a path');
  if (env['DOCKER_CUSTOM_HEADERS']) throw refuse('DOCKER_CUSTOM_HEADERS');
  // The CLI ignores a file that it can't read. Old versions wrote their User-Agent into it.
  const { HttpHeaders } = await readSettings(env).catch((): CliSettings => ({}));
  if (Object.keys(HttpHeaders ?? {}).some((header) => header.toLowerCase() !== 'user-agent'))
    throw refuse('the HttpHeaders of config.json');
}

interface CliSettings {
  readonly currentContext?: string;
  readonly HttpHeaders?: object | null;
}

async function readSettings(env: Environment): Promise<CliSettings> {
  const dir = env['DOCKER_CONFIG'] || join(env['HOME'] || homedir(), '.docker');
  const path = join(dir, 'config.json');
  try {
    return JSON.parse((await readFile(path, 'utf8')).trim() || '{}') ?? {};
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') return {};
    // The message of a syntax error quotes the file, which holds the passwords of registries.
    const text = `cannot tell which Docker context ${path} selects: ${code ?? 'invalid JSON'}`;
    throw new OperationError('INVALID', text, { remedy: 'repair the file, or set DOCKER_HOST' });
  }
}

function socketRoute(host: string): Route | undefined {
  const [, path] = /^(?:unix|npipe):\/\/(.+)$/.exec(host) ?? [];
  if (path === undefined) return undefined;
  // Elsewhere, the name of a pipe would be taken for a file. The CLI refuses it with the reason.
  if (host.startsWith('npipe:') && process.platform !== 'win32') return undefined;
  return { kind: 'socket', path };
}

function tcpRoute(host: string, name: string, env: Environment): Route {
  const [, address, port = '2375'] =
    /^tcp:\/\/([\w.-]+|\[[\da-f:]+\])(?::(\d+))?\/?$/i.exec(host) ?? [];
  if (address === undefined || Number(port) > 65_535)
    throw missingCliError(`the Docker Engine at ${name}`);
  if (env['DOCKER_TLS_VERIFY'] || env['DOCKER_TLS'])
    throw missingCliError(`TLS for the Docker Engine at ${name}`);
  return { kind: 'tcp', host: address.replace(/^\[|\]$/g, ''), port: Number(port) };
}

function missingCliError(subject: string): OperationError {
  const text = `${subject} needs the docker CLI, which is not on the PATH`;
  return new OperationError('UNREACHABLE', text, {
    remedy: 'install it, or set DOCKER_HOST to unix:///PATH or, without TLS, tcp://HOST:PORT',
  });
}
