// See docs/internals/protocol/rollouts.md, "Limits".

import { printable, z } from '@tserf/agent/plugin';

/** Maximum size of an envelope as JSON. A message may have 60,000 bytes. */
export const envelopeLimitBytes = 40_000;

/** Maximum size of the list in a reply. The whole reply may have 1 MiB. */
const pageLimitBytes = 900_000;

const reasonLimit = 500;
const outputLimit = 4_000;

/** How many names a counted list of nodes contains. */
const sampleLimit = 10;

/** How many other members a node remembers for each service. */
export const peersLimit = 8;

export const idSchema = z.string().min(1).max(64);
export const resourceSchema = z.string().min(1).max(1_024);
export const versionNameSchema = z.string().min(1).max(64);
/** The name of a member or a person. */
export const nameSchema = z.string().max(256);
/** Why something has failed, in one line. It is for people: no decision depends on it. */
export const reasonSchema = z.string().max(reasonLimit);
/** The last lines that a command or a service printed. */
export const outputSchema = z.string().max(outputLimit);

/** A list of nodes of any length, in constant space. */
export const nodeSampleSchema = z.object({
  count: z.int().nonnegative(),
  /** The first ten. */
  names: z.array(nameSchema).max(sampleLimit),
});

export type NodeSample = Readonly<z.output<typeof nodeSampleSchema>>;

export function sampleOf(names: readonly string[]): NodeSample {
  return { count: names.length, names: names.slice(0, sampleLimit) };
}

/** Makes a text fit `reasonSchema`. It keeps both ends: the start says what failed, and the end what runs now. */
export function clipReason(text: string): string {
  const line = printable(text);
  if (line.length <= reasonLimit) return line;
  const tailLength = 150;
  return `${line.slice(0, reasonLimit - tailLength - 1)}…${line.slice(-tailLength)}`;
}

/** Makes a text fit `outputSchema`. Undefined if it is empty. */
export function clipOutput(text: string): string | undefined {
  return text.slice(-outputLimit) || undefined;
}

/** The room that a value takes in a message. A character can take six bytes. */
export function jsonBytes(value: string | object): number {
  return Buffer.byteLength(JSON.stringify(value));
}

/** The first values, as many as fit into a reply. */
export function fitting<Value extends string | object>(values: readonly Value[]): Value[] {
  let leftBytes = pageLimitBytes;
  const end = values.findIndex((value) => {
    leftBytes -= jsonBytes(value) + 1;
    return leftBytes < 0;
  });
  return values.slice(0, end === -1 ? undefined : end);
}
