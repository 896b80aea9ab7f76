type Container = Readonly<Record<string, unknown>>;

/** Returns the paths of the fields that `sent` has and `read` lacks, such as `plan.pauseMs`. */
export function droppedFields(sent: unknown, read: unknown): string[] {
  if (sent === read || !isContainer(sent) || !isContainer(read)) return [];
  return Object.entries(sent).flatMap(([key, value]) =>
    Object.hasOwn(read, key)
      ? droppedFields(value, read[key]).map((path) => `${key}.${path}`)
      : [key],
  );
}

/** Returns a copy of `sent` without its {@link droppedFields}. */
export function withoutDropped(sent: unknown, read: unknown): unknown {
  if (sent === read || !isContainer(sent) || !isContainer(read)) return sent;
  const kept = Object.entries(sent)
    .filter(([key]) => Object.hasOwn(read, key))
    .map(([key, value]) => [key, withoutDropped(value, read[key])] as const);
  return Array.isArray(sent) ? kept.map(([, value]) => value) : Object.fromEntries(kept);
}

function isContainer(value: unknown): value is Container {
  return typeof value === 'object' && value !== null;
}
