/**
 * Rejects unknown keys at runtime, as the compiler does for TypeScript. Silently ignoring an option
 * would change what the test checks.
 */
export function refuseUnknownKeys<Options extends object>(
  options: Options,
  known: readonly (keyof Options)[],
): void {
  const unknown = Object.keys(options).find((key) => !known.includes(key as keyof Options));
  if (unknown !== undefined)
    throw new TypeError(`unknown key '${unknown}' (plugin options belong under 'options')`);
}
