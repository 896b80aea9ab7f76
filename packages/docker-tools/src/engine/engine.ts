import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { OperationError } from '@tserf/core/internal';
import Docker from 'dockerode';
import { toOperationError } from './engine-error.js';
import { watchedAgent } from './watched-agent.js';

/** Version 1.41 came with Docker 20.10, the oldest engine that the tests use. */
const oldestApi = [1, 41] as const;

/** How long the engine may take for an answer that it has at hand. */
const answerWithinMs = 15_000;

export interface EngineOptions {
  /** `unix:///path` or `tcp://host:port`. */
  readonly host?: string;
  /** Folder with `ca.pem`, `cert.pem` and `key.pem`. With it, a TCP connection uses TLS. */
  readonly certificates?: string;
}

/** The engine that the variables of `docker` name. */
export function engineIn(env: Readonly<Record<string, string | undefined>>): EngineOptions {
  const { DOCKER_HOST: host, DOCKER_TLS_VERIFY, DOCKER_CERT_PATH, DOCKER_CONFIG } = env;
  const certificates =
    DOCKER_CERT_PATH || DOCKER_CONFIG || join(env['HOME'] || homedir(), '.docker');
  return { ...(host && { host }), ...(DOCKER_TLS_VERIFY && { certificates }) };
}

/**
 * Connects to a Docker Engine and checks that it answers and is new enough. The result is a client of `dockerode`, which all
 * functions of this package take. Rejects with `OperationError`.
 */
export async function connectEngine({
  host = 'unix:///var/run/docker.sock',
  certificates,
}: EngineOptions = {}): Promise<Docker> {
  const address = addressOf(host, certificates);
  const prompt = translateErrors(new Docker({ ...address, timeout: answerWithinMs }));
  const version = await prompt.version().catch(({ message, code, remedy }: OperationError) => {
    throw new OperationError(code, `${host}: ${message}`, { remedy });
  });
  const [major = 0, minor = 0] = version.ApiVersion.split('.').map(Number);
  if (major < oldestApi[0] || (major === oldestApi[0] && minor < oldestApi[1])) {
    throw new OperationError('UNREACHABLE', `${host}: Docker ${version.Version} is too old`, {
      remedy: 'Docker 20.10 or later is needed',
    });
  }
  const watched = { ...address, agent: watchedAgent(address.protocol, () => prompt.ping()) };
  const engine = translateErrors(new Docker(watched));
  environments.set(engine, {
    DOCKER_HOST: host,
    DOCKER_TLS_VERIFY: certificates === undefined ? '' : '1',
    ...(certificates === undefined ? {} : { DOCKER_CERT_PATH: certificates }),
  });
  return engine;
}

/** Lets all requests reject with `OperationError`. */
function translateErrors(engine: Docker): Docker {
  const { modem } = engine;
  const dial = modem.dial.bind(modem);
  modem.dial = (options, callback) =>
    dial(options, (error, answer) => callback?.(error && toOperationError(error), answer));
  return engine;
}

const environments = new WeakMap<Docker, Readonly<Record<string, string>>>();

/** The variables with which the program `docker` uses the same engine. */
export function environmentOf(engine: Docker): Readonly<Record<string, string>> {
  return environments.get(engine) ?? {};
}

function addressOf(
  host: string,
  certificates: string | undefined,
): Docker.DockerOptions & { readonly protocol: 'http' | 'https' } {
  if (host.startsWith('unix://')) {
    // Without the last two, dockerode takes them from DOCKER_HOST, and ignores the socket.
    return { socketPath: host.slice('unix://'.length), host: undefined, protocol: 'http' };
  }
  const url = URL.canParse(host) ? new URL(host) : undefined;
  if (url?.protocol !== 'tcp:' || url.hostname === '') {
    throw new OperationError('INVALID', `invalid address of an engine: "${host}"`, {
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
        remedy: 'DOCKER_CERT_PATH names the directory with ca.pem, cert.pem and key.pem',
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
