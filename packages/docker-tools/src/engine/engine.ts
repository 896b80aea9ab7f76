import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { OperationError } from '@tserf/core/internal';
import Docker from 'dockerode';
import { toOperationError } from './engine-error.js';
import { watchedAgent } from './watched-agent.js';

/** Version 1.41 came with Docker 20.10, the oldest engine that the tests use. */
const oldestApi = [1, 41] as const;

/** Timeout for requests that the engine should answer immediately. */
const responseTimeoutMs = 15_000;

export interface EngineOptions {
  /** `unix:///path` or `tcp://host:port`. */
  readonly host?: string;
  /**
   * A directory that contains `ca.pem`, `cert.pem` and `key.pem`. Enables TLS for TCP connections.
   */
  readonly certificates?: string;
}

/**
 * Reads the connection options from Docker's standard environment variables, such as `DOCKER_HOST`.
 */
export function engineIn(env: Readonly<Record<string, string | undefined>>): EngineOptions {
  const { DOCKER_HOST: host, DOCKER_TLS_VERIFY, DOCKER_CERT_PATH, DOCKER_CONFIG } = env;
  const certificates =
    DOCKER_CERT_PATH || DOCKER_CONFIG || join(env['HOME'] || homedir(), '.docker');
  return { ...(host && { host }), ...(DOCKER_TLS_VERIFY && { certificates }) };
}

/**
 * Connects to a Docker Engine and returns the `dockerode` client that the functions of this package
 * take as their first argument.
 *
 * @throws {OperationError} With code `UNREACHABLE` if the engine doesn't respond or is older than
 *   Docker 20.10, or `INVALID` if the address or the certificates are unusable.
 * @example
 * ```ts
 * import { clusterDown, clusterUp, connectEngine, engineIn } from '@tserf/docker-tools';
 *
 * const docker = await connectEngine(engineIn(process.env));
 * const cluster = await clusterUp(docker, 'lab', 3, { image: 'tserf:0.1.0' });
 * console.log(cluster.nodes.map((node) => node.address));
 * await clusterDown(docker, 'lab');
 * ```
 */
export async function connectEngine({
  host = 'unix:///var/run/docker.sock',
  certificates,
}: EngineOptions = {}): Promise<Docker> {
  const address = addressOf(host, certificates);
  const timedClient = translateErrors(new Docker({ ...address, timeout: responseTimeoutMs }));
  const version = await timedClient.version().catch(({ message, code, remedy }: OperationError) => {
    throw new OperationError(code, `${host}: ${message}`, { remedy });
  });
  const [major = 0, minor = 0] = version.ApiVersion.split('.').map(Number);
  if (major < oldestApi[0] || (major === oldestApi[0] && minor < oldestApi[1])) {
    throw new OperationError('UNREACHABLE', `${host}: Docker ${version.Version} is too old`, {
      remedy: 'Docker 20.10 or later is required',
    });
  }
  const watched = { ...address, agent: watchedAgent(address.protocol, () => timedClient.ping()) };
  const engine = translateErrors(new Docker(watched));
  environments.set(engine, {
    DOCKER_HOST: host,
    DOCKER_TLS_VERIFY: certificates === undefined ? '' : '1',
    ...(certificates === undefined ? {} : { DOCKER_CERT_PATH: certificates }),
  });
  return engine;
}

/** Makes failed requests reject with `OperationError`. */
function translateErrors(engine: Docker): Docker {
  const { modem } = engine;
  const dial = modem.dial.bind(modem);
  modem.dial = (options, callback) =>
    dial(options, (error, response) => callback?.(error && toOperationError(error), response));
  return engine;
}

const environments = new WeakMap<Docker, Readonly<Record<string, string>>>();

/** Returns the environment variables that point the `docker` CLI at the same engine. */
export function environmentOf(engine: Docker): Readonly<Record<string, string>> {
  return environments.get(engine) ?? {};
}

function addressOf(
  host: string,
  certificates: string | undefined,
): Docker.DockerOptions & { readonly protocol: 'http' | 'https' } {
  if (host.startsWith('unix://')) {
    // Unless host and protocol are set, dockerode reads them from DOCKER_HOST and ignores the
    // socket.
    return { socketPath: host.slice('unix://'.length), host: undefined, protocol: 'http' };
  }
  const url = URL.canParse(host) ? new URL(host) : undefined;
  if (url?.protocol !== 'tcp:' || url.hostname === '') {
    throw new OperationError('INVALID', `invalid engine address: "${host}"`, {
      remedy: 'examples: unix:///var/run/docker.sock, tcp://10.0.0.5:2376',
    });
  }
  const address = { host: url.hostname, port: Number(url.port || (certificates ? 2376 : 2375)) };
  if (certificates === undefined) return { ...address, protocol: 'http' };
  const read = (file: string) => {
    try {
      return readFileSync(join(certificates, file));
    } catch (error) {
      const text = `cannot read the certificates for ${host}: ${(error as Error).message}`;
      throw new OperationError('INVALID', text, {
        cause: error,
        remedy: 'set DOCKER_CERT_PATH to the directory with ca.pem, cert.pem and key.pem',
      });
    }
  };
  return {
    ...address,
    protocol: 'https',
    ca: read('ca.pem'),
    cert: read('cert.pem'),
    key: read('key.pem'),
  };
}
