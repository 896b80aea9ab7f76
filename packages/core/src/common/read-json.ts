/** Reads JSON that may contain anything, such as that of another member. Undefined if it is not what `schema` of zod expects. */
export function readJson<Value>(
  schema: { safeParse(value: unknown): { readonly data?: Value } },
  json: string | Uint8Array,
): Value | undefined {
  try {
    const text = typeof json === 'string' ? json : new TextDecoder().decode(json);
    return schema.safeParse(JSON.parse(text)).data;
  } catch {
    return undefined;
  }
}
