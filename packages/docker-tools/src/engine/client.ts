import type { Agent } from 'node:http';
import { posix } from 'node:path';
import { Semaphore } from '@tserf/core/internal';
import Docker from 'dockerode';
import type { Endpoint } from './endpoint.js';
import { requestError } from './engine-error.js';

/**
 * Through the CLI, each unanswered request may be an SSH login in progress. By default, sshd starts
 * to drop connections when it has ten of those.
 */
const maxLogins = 8;

/** Creates a client whose requests all go through `agent`, and reject with `OperationError`. */
export function createClient(endpoint: Endpoint, agent: Agent): Docker {
  // A proxy in front of the engine may select it by this header.
  const [, host = 'localhost'] = /^tcp:\/\/([^/]+)/.exec(endpoint.host) ?? [];
  // The agent ignores this path. It keeps dockerode from looking for a socket.
  const options = { socketPath: 'unused', headers: { host }, agent };
  const client = withoutEnvironment(() => new Docker(options));

  const { modem } = client;
  const dial = modem.dial.bind(modem);
  const unanswered = new Semaphore(
    endpoint.route.kind === 'cli' ? maxLogins : Number.POSITIVE_INFINITY,
  );
  const send = (request: Parameters<typeof dial>[0]) =>
    new Promise<object | null>((resolve, reject) => {
      // The engine redirects other paths to this form, and dockerode would follow without the agent.
      const path = posix.normalize(request.path);
      dial({ ...request, path }, (error, response) => (error ? reject(error) : resolve(response)));
    });
  modem.dial = (request, callback) => {
    unanswered
      .run(() => send(request))
      .then(
        (response) => callback?.(null, response),
        (error) => callback?.(requestError(error, endpoint), null),
      );
  };
  return client;
}

/**
 * The constructor of dockerode always reads `DOCKER_HOST` and related variables, by other rules than
 * the CLI, and throws on some values that the CLI accepts. No option turns that off.
 */
function withoutEnvironment<Result>(create: () => Result): Result {
  const { env } = process;
  process.env = {};
  try {
    return create();
  } finally {
    process.env = env;
  }
}
