import type { HandlerRequest, z } from '@tserf/agent/plugin';

const newline = 0x0a;

/**
 * The `onRequest` of a plugin for a command such as `tserf deploy`. A request is JSON in the first line, and then the bytes that belong to
 * it. What `carryOut` resolves to is the answer, as JSON.
 */
export function onCommand<Schema extends z.ZodType>(
  schema: Schema,
  carryOut: (command: z.output<Schema>, content: Uint8Array) => Promise<unknown>,
) {
  return async ({ payload = new Uint8Array() }: HandlerRequest): Promise<string> => {
    const end = payload.indexOf(newline);
    const line = end === -1 ? payload : payload.subarray(0, end);
    const { data, error } = schema.safeParse(JSON.parse(new TextDecoder().decode(line)));
    if (error !== undefined) throw new Error(problemsOf(error));
    return JSON.stringify((await carryOut(data, payload.subarray(end + 1))) ?? null);
  };
}

/** What does not match a schema, in one line. */
export function problemsOf({ issues }: z.ZodError): string {
  return issues.map(({ path, message }) => `${path.join('.')} ${message}`.trim()).join('; ');
}

/** The room that a value takes in a message. A character can take six bytes. */
export function jsonBytes(value: string | object): number {
  return Buffer.byteLength(JSON.stringify(value));
}

/** The first values, as many as fit into an answer, which may have 1 MiB. */
export function fitting<Value extends string | object>(values: readonly Value[]): Value[] {
  let leftBytes = 900_000;
  const end = values.findIndex((value) => {
    leftBytes -= jsonBytes(value) + 1;
    return leftBytes < 0;
  });
  return values.slice(0, end === -1 ? undefined : end);
}
