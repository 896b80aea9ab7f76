import type { Failure } from '../../api/schemas.js';
import { token } from '../browser/token.js';

/** The agent has answered with an error. The message is the agent's own. */
export class AgentError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** What to tell the user about a request that has failed. */
export const errorText = (error: unknown) =>
  error instanceof AgentError ? error.message : 'the agent does not answer';

interface Options {
  /** Makes the request a POST. */
  readonly body?: object;
  readonly signal?: AbortSignal;
}

/** Returns the answer of `api/PATH`. Throws `AgentError`, or what `fetch` throws. */
export async function request<Answer>(path: string, options: Options = {}): Promise<Answer> {
  return (await send(path, options)).json();
}

/** The server-sent events of `api/PATH`. `EventSource` can send neither a token nor a body. */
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
  // `fetch` would refuse the header, which looks like an agent that does not answer.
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
  // A proxy in front of the agent may answer with HTML.
  const failure: Partial<Failure> = await response.json().catch(() => ({}));
  throw new AgentError(response.status, failure.error ?? `HTTP status ${response.status}`);
}
