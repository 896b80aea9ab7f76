import { OperationError, withSignal } from '@tserf/core/internal';
import type Docker from 'dockerode';
import { type Endpoint, type EngineOptions, findEndpoint } from './endpoint.js';
import { routedAgent, watchedAgent } from './watched-agent.js';

/** Version 1.41 came with Docker 20.10, the oldest engine that the tests use. */
const oldestApi = [1, 41] as const;

/** Timeout for requests that the engine should answer immediately. */
const responseTimeoutMs = 15_000;

/** A `dockerode` client, which the functions of this package take as their first argument. */
export interface Engine extends Docker {
  /** The address, and what selected it, as in `ssh://ada@build-1 (context build)`. */
  readonly name: string;
  /** @internal */
  readonly endpoint: Endpoint;
}

/**
 * Connects to the Docker Engine that the `docker` CLI would use, given its contexts and variables
 * such as `DOCKER_HOST`. Contexts, TLS and SSH require that CLI. There is nothing to close.
 *
 * @throws {OperationError} With code `UNREACHABLE` if the engine doesn't respond, is older than
 *   Docker 20.10, or needs the missing CLI. With `INVALID` if the CLI rejects its settings.
 * @example
 * ```ts
 * import { clusterDown, clusterUp, connectEngine } from '@tserf/docker-tools';
 *
 * const engine = await connectEngine();
 * const cluster = await clusterUp(engine, 'lab', 3, { image: 'tserf:0.2.0' });
 * console.log(cluster.nodes.map((node) => node.address));
 * await clusterDown(engine, 'lab');
 * ```
 */
export async function connectEngine(options: EngineOptions = {}): Promise<Engine> {
  const endpoint = await findEndpoint(options);
  // Imported lazily, because it is large, and the help of the commands doesn't need it.
  const { createClient } = await import('./client.js');
  // Pings have a client of their own, so that they don't wait for the requests that they watch.
  const pinger = createClient(endpoint, routedAgent(endpoint));
  const agent = watchedAgent(endpoint, () => promptly(pinger, 'ping'));
  const engine = Object.assign(createClient(endpoint, agent), { name: endpoint.name, endpoint });
  await checkVersion(engine);
  return engine;
}

async function checkVersion(engine: Engine): Promise<void> {
  const unusable = (reason: string, more?: { cause?: unknown; remedy?: string }) => {
    const text = `cannot use the Docker Engine at ${engine.name}: ${reason}`;
    return new OperationError('UNREACHABLE', text, more);
  };
  const version = await promptly<Partial<Docker.DockerVersion>>(engine, 'version').catch(
    (error: OperationError) => {
      throw error.code === 'UNREACHABLE' ? error : unusable(error.message, { cause: error });
    },
  );
  if (typeof version.ApiVersion !== 'string') throw unusable('it reports no version');
  const [major = 0, minor = 0] = version.ApiVersion.split('.').map(Number);
  if (major < oldestApi[0] || (major === oldestApi[0] && minor < oldestApi[1])) {
    const remedy = 'Docker 20.10 or later is required';
    throw unusable(`Docker ${version.Version} is too old`, { remedy });
  }
}

/** Sends a request that the engine should answer immediately. */
function promptly<Result>(client: Docker, request: 'ping' | 'version'): Promise<Result> {
  // The types of dockerode lack the options of these two methods.
  const send = client[request] as unknown as (options: object) => Promise<Result>;
  return withSignal([], responseTimeoutMs, (abortSignal) => send.call(client, { abortSignal }));
}
