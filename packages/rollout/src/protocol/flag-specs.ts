// Converts the specs that were signed before specs had a `type`, and that name their action with a
// combination of flags. See docs/internals/protocol/compatibility.md, "Earlier shapes".
//
// Their text can't be rewritten, since it is signed. So they are converted whenever they are read.

import { readJson } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import {
  type Assignment,
  assignmentSchema,
  beforeLimit,
  type SpecFields,
  specSchema,
  updateSchema,
} from './spec.js';

/** Without content, a spec or an assignment says that the resource is not managed. */
const content = updateSchema.shape.content.optional();

const flag = z.boolean().optional();

const flagSpecSchema = updateSchema.omit({ startedMs: true }).extend({
  type: z.never().optional(),
  content,
  before: z.array(assignmentSchema.extend({ content })).max(beforeLimit).optional(),
  inheritsTargets: flag,
  isDryRun: flag,
  isStop: flag,
  isStart: flag,
  isRestart: flag,
  isRollback: flag,
});

type FlagSpec = z.output<typeof flagSpecSchema>;

export function isFlagSpec(command: string): boolean {
  return signedFlagSpec(command) !== undefined;
}

/** Returns the fields of a spec with flags as they were signed, which its `requires` refers to. */
export function signedFlagSpec(command: string): object | undefined {
  return readJson(flagSpecSchema, command);
}

/** Returns a spec with flags in today's shape. A dry run has none, since it is never stored. */
export function convertFlagSpec(command: string): SpecFields | undefined {
  const spec = readJson(flagSpecSchema, command);
  if (spec === undefined || spec.isDryRun) return undefined;
  // Each update and rollback ended the earlier stops. The schema drops what an action doesn't have.
  const meaning = { type: typeOf(spec), before: versionsBefore(spec), startedMs: spec.atMs };
  return specSchema.safeParse({ ...spec, ...meaning }).data;
}

function typeOf(spec: FlagSpec): SpecFields['type'] {
  if (spec.isStop) return 'stop';
  if (spec.isStart) return 'start';
  if (spec.isRestart) return 'restart';
  if (spec.content === undefined) return 'forget';
  return spec.isRollback ? 'rollback' : 'update';
}

/** A `forget` is no version to go back to. An empty list would mean that there were too many. */
function versionsBefore({ before }: FlagSpec): Assignment[] | undefined {
  const versions = before?.filter((each): each is Assignment => each.content !== undefined);
  return versions?.length === 0 && before?.length !== 0 ? undefined : versions;
}
