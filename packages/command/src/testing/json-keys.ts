/**
 * Returns the paths of all keys in a JSON document that are not in snake_case, such as
 * `nodes.0.beganMs`. tserf's commands never print such keys. Keys that are data, such as tag names,
 * are also checked, so use snake_case in test data.
 *
 * @example
 * ```ts
 * assert.deepEqual(nonSnakeCaseKeys(JSON.parse(stdout)), []);
 * ```
 */
export function nonSnakeCaseKeys(value: unknown): string[] {
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, item]) => [
    ...(/^[a-z0-9]+(_[a-z0-9]+)*$/.test(key) ? [] : [key]),
    ...nonSnakeCaseKeys(item).map((path) => `${key}.${path}`),
  ]);
}
