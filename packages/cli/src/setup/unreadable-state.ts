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

/** Returns the warnings about files that no earlier one has named. Each version has its own wording. */
export function newlyUnreadable(now: readonly string[], before: readonly string[] = []): string[] {
  const known = new Set(before.map(fileOf));
  return now.filter((warning) => !known.has(fileOf(warning)));
}

const fileOf = (warning: string) => /\/[^\s:]+/.exec(warning)?.[0] ?? warning;
