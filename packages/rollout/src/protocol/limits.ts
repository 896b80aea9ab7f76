// See docs/internals/protocol/rollouts.md, "Limits".

import { shortList } from '@tserf/agent/experimental';
import { printable, z } from '@tserf/agent/plugin';

/** Maximum size of an envelope as JSON. A message is limited to 60,000 bytes. */
export const envelopeLimitBytes = 40_000;

/** Maximum size of the list in a reply. The whole reply is limited to 1 MiB. */
const pageLimitBytes = 900_000;

const reasonLimit = 500;
const outputLimit = 4_000;

/** Maximum number of names in a node sample. */
const sampleLimit = 10;

export const idSchema = z.string().min(1).max(64);
export const resourceSchema = z.string().min(1).max(1_024);
export const versionNameSchema = z.string().min(1).max(64);
/** The name of a member or a person. */
export const nameSchema = z.string().max(256);
/** A one-line, human-readable failure reason. No logic depends on it. */
export const reasonSchema = z.string().max(reasonLimit);
/** The last lines that a command or a service printed. */
export const outputSchema = z.string().max(outputLimit);

/** Summarizes a list of nodes as a count and the first few names, so that its size is bounded. */
export const nodeSampleSchema = z.object({
  count: z.int().nonnegative(),
  /** The first ten names. */
  names: z.array(nameSchema).max(sampleLimit),
});

export type NodeSample = Readonly<z.output<typeof nodeSampleSchema>>;

export function sampleOf(names: readonly string[]): NodeSample {
  return { count: names.length, names: names.slice(0, sampleLimit) };
}

export function sampleText({ count, names }: NodeSample): string {
  return shortList(names, names.length, count);
}

/** Says that these nodes did not reply. Returns undefined if there are none. */
export function noResponseFrom(nodes: NodeSample, mismatch?: string): string | undefined {
  if (mismatch !== undefined)
    return nodes.count === 1
      ? mismatch
      : clipReason(`no usable response from ${sampleText(nodes)} (${mismatch})`);
  return nodes.count === 0 ? undefined : clipReason(`no response from ${sampleText(nodes)}`);
}

/**
 * Truncates text to fit `reasonSchema` by cutting out the middle. Both ends are kept, because the
 * start says what failed and the end says what is running now.
 */
export function clipReason(text: string): string {
  const line = printable(text);
  if (line.length <= reasonLimit) return line;
  const tailLength = 150;
  return `${line.slice(0, reasonLimit - tailLength - 1)}…${line.slice(-tailLength)}`;
}

/**
 * Truncates text to fit `outputSchema`, keeping the end. Returns undefined if the text is empty.
 */
export function clipOutput(text: string): string | undefined {
  return text.slice(-outputLimit) || undefined;
}

/** Returns a value's encoded size in a message. An escaped character can take up to six bytes. */
export function jsonBytes(value: string | object): number {
  return Buffer.byteLength(JSON.stringify(value));
}

/** Returns as many leading values as fit in a reply. */
export function takeFitting<Value extends string | object>(values: readonly Value[]): Value[] {
  let leftBytes = pageLimitBytes;
  const end = values.findIndex((value) => {
    leftBytes -= jsonBytes(value) + 1;
    return leftBytes < 0;
  });
  return values.slice(0, end === -1 ? undefined : end);
}
