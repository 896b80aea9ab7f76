import { z } from '@tserf/agent/plugin';
import { readJson } from '@tserf/core/internal';
import { isStateWarning } from '../setup-server/protocol.js';

/** The warnings about unreadable state files, by node. */
export type UnreadableState = ReadonlyMap<string, readonly string[]>;

const statusSchema = z.object({
  nodes: z.array(
    z.object({
      name: z.string(),
      warnings: z.array(z.object({ name: z.string(), message: z.string() })),
    }),
  ),
});

/** Reads the output of `tserf status -format=json`, which is empty if the agent doesn't respond. */
export function unreadableStateIn(status: string): UnreadableState {
  return new Map(
    readJson(statusSchema, status)?.nodes.map(({ name, warnings }) => [
      name,
      warnings.filter(isStateWarning).map(({ message }) => message),
    ]),
  );
}

/**
 * Returns the warnings that name another file than the earlier ones, or that count more files. Each
 * version has its own wording for the reason.
 */
export function newlyUnreadable(now: readonly string[], before: readonly string[] = []): string[] {
  const known = new Map(before.map((warning) => [fileOf(warning), countOf(warning)]));
  return now.filter((warning) => countOf(warning) > (known.get(fileOf(warning)) ?? 0));
}

const fileOf = (warning: string) => /\/[^\s:]+/.exec(warning)?.[0] ?? warning;

/** A plugin's warning names only its first file. */
const countOf = (warning: string) =>
  1 + Number(/the log lists (\d+) more$/.exec(warning)?.[1] ?? 0);
