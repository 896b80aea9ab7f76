import type { Received } from '@tserf/client';
import type { RpcClient } from '../connection/rpc-client.js';
import type { JsonValue } from '../output/json.js';
import { CommandError } from '../output/output.js';

/**
 * Sends a request to a plugin of the agent, and returns its answer. The request is a line of JSON, which `bytes` may follow.
 * `sample` is as for `readLike`.
 */
export async function askPlugin<Answer>(
  client: RpcClient,
  plugin: string,
  request: object,
  sample: JsonValue,
  bytes: Uint8Array = new Uint8Array(),
): Promise<Answer> {
  const line = Buffer.from(`${JSON.stringify(request)}\n`);
  return readAnswer(await client.request(plugin, Buffer.concat([line, bytes])), sample);
}

/** Reads the JSON of another node, which may run another version. `sample` is as for `readLike`. */
export function readAnswer<Answer>({ text }: Received, sample: JsonValue): Answer {
  const answer = readLike<Answer>(text, sample);
  if (answer !== undefined) return answer;
  throw new CommandError('the answer cannot be read (is another version of tserf running there?)');
}

/**
 * Reads JSON that may contain anything. Undefined unless the fields of `sample` are there, with the same types. The first element of a
 * list stands for all, and "?" behind a name for a field that may be missing. An object with the field "?" may be null.
 */
export function readLike<Value>(json: string, sample: JsonValue): Value | undefined {
  try {
    const value = JSON.parse(json);
    return isLike(value, sample) ? value : undefined;
  } catch {
    return undefined;
  }
}

function isLike(value: JsonValue | undefined, sample: JsonValue): boolean {
  if (sample === null) return true;
  if (Array.isArray(sample))
    return Array.isArray(value) && value.every((each) => isLike(each, sample[0] ?? null));
  if (typeof sample !== 'object') return typeof value === typeof sample;
  if (value === null) return '?' in sample;
  if (typeof value !== 'object') return false;
  const fields = new Map(Object.entries(value));
  return Object.entries(sample).every(([key, each]) => {
    const field = fields.get(key.replace('?', ''));
    return field === undefined ? key.endsWith('?') : isLike(field, each);
  });
}
