import type { Failure } from '../../api/schemas.js';
import { token } from '../browser/token.js';

/** An error response from the agent, with the agent's message. */
export class AgentError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Returns the message to show for a failed request. */
export const errorText = (error: unknown) =>
  error instanceof AgentError ? error.message : 'the agent is not responding';

interface Options {
  /** Makes the request a POST. */
  readonly body?: object;
  readonly signal?: AbortSignal;
}

/**
 * Requests `api/PATH` and returns the parsed response. Throws `AgentError` or any `fetch` error.
 */
export async function request<Body>(path: string, options: Options = {}): Promise<Body> {
  return (await send(path, options)).json();
}

/**
 * Yields the server-sent events from `api/PATH`. `EventSource` isn't used because it can't send a
 * token or a body.
 */
export async function* stream<Data>(path: string, options: Options): AsyncGenerator<Data> {
  const { body } = await send(path, options);
  if (body === null) return;
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let unfinished = '';
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    const lines = (unfinished + part.value).split('\n');
    unfinished = lines.pop() ?? '';
    for (const line of lines) if (line.startsWith('data:')) yield JSON.parse(line.slice(5));
  }
}

async function send(path: string, { body, signal }: Options): Promise<Response> {
  const secret = token.peek();
  // Reject tokens that aren't printable ASCII here. `fetch` would throw on such a header, and that
  // error would look like an unreachable agent.
  if (/[^ -~]/.test(secret)) throw new AgentError(401, 'invalid token');
  const response = await fetch(`api/${path}`, {
    headers: {
      ...(secret && { authorization: `Bearer ${secret}` }),
      ...(body && { 'content-type': 'application/json' }),
    },
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
    signal: signal ?? null,
  });
  if (response.ok) return response;
  // A proxy in front of the agent may respond with HTML.
  const failure: Partial<Failure> = await response.json().catch(() => ({}));
  throw new AgentError(response.status, failure.error ?? `HTTP status ${response.status}`);
}
