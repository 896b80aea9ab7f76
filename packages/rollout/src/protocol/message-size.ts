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
