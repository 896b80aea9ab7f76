/**
 * Parses untrusted JSON, such as a message from another member. Returns undefined if it doesn't
 * match the zod `schema`.
 */
export function readJson<Value>(
  schema: { validate(value: unknown): boolean; parse(value: unknown): Value },
  json: string | Uint8Array,
): Value | undefined {
  try {
    const text = typeof json === 'string' ? json : new TextDecoder().decode(json);
    const value: unknown = JSON.parse(text);
    // Call `validate` first because it stops at the first error. Collecting all errors in a
    // megabyte of input can take hundreds of megabytes of memory.
    return schema.validate(value) ? schema.parse(value) : undefined;
  } catch {
    return undefined;
  }
}
