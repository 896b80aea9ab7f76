import type { Schema } from '@tserf/client';
import { unknownParts } from '@tserf/client/protocol';
import { printable, shortList, unsupportedText } from '@tserf/core/internal';

/**
 * Returns why a node must not act on JSON data that has fields or enum values which its schema
 * doesn't know, or undefined if there are none. The data may still be invalid.
 *
 * @param subject What the data is, such as `the content of the version`.
 */
export async function unsupportedData(
  node: string,
  schema: Schema<unknown, unknown>,
  data: unknown,
  subject: string,
): Promise<string | undefined> {
  const parts = (await unknownParts(schema, data)).map(
    (part) => `'${printable(part.slice(0, 100))}'`,
  );
  return parts.length === 0
    ? undefined
    : unsupportedText(node, `${shortList(parts, 3)} in ${subject}`);
}
