/** Checks for JavaScript what the compiler checks for TypeScript. A test that ignores an option would test something else. */
export function refuseUnknownKeys<Options extends object>(
  options: Options,
  known: readonly (keyof Options)[],
): void {
  const unknown = Object.keys(options).find((key) => !known.includes(key as keyof Options));
  if (unknown !== undefined)
    throw new TypeError(`unknown key '${unknown}' (options of the plugin belong under 'options')`);
}
