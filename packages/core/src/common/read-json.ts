/** Reads JSON that may contain anything, such as that of another member. Undefined if it is not what `schema` of zod expects. */
export function readJson<Value>(
  schema: { validate(value: unknown): boolean; parse(value: unknown): Value },
  json: string | Uint8Array,
): Value | undefined {
  try {
    const text = typeof json === 'string' ? json : new TextDecoder().decode(json);
    const value: unknown = JSON.parse(text);
    // `validate` stops at the first mistake. To describe all mistakes in a megabyte takes hundreds of megabytes.
    return schema.validate(value) ? schema.parse(value) : undefined;
  } catch {
    return undefined;
  }
}
