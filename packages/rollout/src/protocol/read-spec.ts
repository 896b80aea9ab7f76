// Parses specs, which may come from a hostile member or from another version of tserf.

import { readJson } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import { type Envelope, envelopeSchema, specIdOf } from './envelope.js';
import { convertFlagSpec, signedFlagSpec } from './flag-specs.js';
import { envelopeLimitBytes, jsonBytes, nameSchema } from './limits.js';
import { tolerantPlanSchema } from './plan.js';
import {
  commonSpecSchema,
  type DryRunSpec,
  dryRunSpecSchema,
  hasVersion,
  isRolledOut,
  type RolloutSpec,
  rolloutSpecSchemas,
  type Spec,
  specSchema,
  type VersionSpec,
} from './spec.js';

/** An envelope in a state file, where a spec that can't be parsed means that the file is damaged. */
export const storedEnvelopeSchema = envelopeSchema.refine(
  (envelope) => readSpec(envelope) !== undefined,
);

/** Like `storedEnvelopeSchema`, for a spec that names a version. */
export const storedVersionSchema = envelopeSchema.refine(
  (envelope) => readVersionSpec(envelope) !== undefined,
);

const tolerantSpecSchema = tolerantRolloutSchema({});

/** A spec that is being rolled out, as its coordinator reports it. That may run a newer version. */
export const reportedSpecSchema = tolerantRolloutSchema({
  id: z.string(),
  envelope: envelopeSchema,
});

const requiresPlanSchema = z.object({
  requires: z.array(z.string()).refine((names) => names.includes('plan')),
});

const knownTypes: readonly string[] = [...specSchema.options, dryRunSpecSchema].map(
  ({ shape }) => shape.type.value,
);

const unknownSpecSchema = commonSpecSchema
  .extend({ type: nameSchema.refine((type) => !knownTypes.includes(type)) })
  .transform(({ type, ...common }) => ({ ...common, type: 'unknown' as const, signedType: type }));

/**
 * Parses an untrusted envelope. Returns undefined if it contains no valid spec. Signatures are not
 * checked.
 */
export function readSpec(envelope: Envelope | undefined): Spec | undefined {
  return parse(
    envelope,
    (command) =>
      readJson(specSchema, command) ??
      // The node won't act on such a spec, because it requires what is replaced here.
      (readJson(requiresPlanSchema, command) && readJson(tolerantSpecSchema, command)) ??
      readJson(unknownSpecSchema, command) ??
      convertFlagSpec(command),
  );
}

/** Like {@link readSpec}, but only for an update or a rollback. */
export function readVersionSpec(envelope: Envelope | undefined): VersionSpec | undefined {
  const spec = readSpec(envelope);
  return hasVersion(spec) ? spec : undefined;
}

/** Like `readSpec`, but only for a spec that is rolled out. */
export function readRolloutSpec(envelope: Envelope | undefined): RolloutSpec | undefined {
  const spec = readSpec(envelope);
  return isRolledOut(spec) ? spec : undefined;
}

/** Like `readSpec`, for a dry run. */
export function readDryRun(envelope: Envelope): DryRunSpec | undefined {
  return parse(envelope, (command) => readJson(dryRunSpecSchema, command));
}

/** Returns what this node has understood of the signed text, to compare with its `requires`. */
export function understoodFields(spec: Spec | DryRunSpec): object {
  return signedFlagSpec(spec.envelope.spec.command) ?? spec;
}

function parse<Fields extends object>(
  envelope: Envelope | undefined,
  readFields: (command: string) => Fields | undefined,
) {
  if (envelope === undefined || jsonBytes(envelope) > envelopeLimitBytes) return undefined;
  const { command } = envelope.spec;
  const fields = command.includes('\n') ? undefined : readFields(command);
  return fields && { ...fields, id: specIdOf(envelope.spec), envelope };
}

/** The specs that are rolled out, with placeholders for the parts of a plan that can't be read. */
function tolerantRolloutSchema<Shape extends z.ZodRawShape>(shape: Shape) {
  const [update, rollback, restart, start] = rolloutSpecSchemas;
  const changes = { plan: tolerantPlanSchema };
  return z.discriminatedUnion('type', [
    update.extend(changes).extend(shape),
    rollback.extend(changes).extend(shape),
    restart.extend(changes).extend(shape),
    start.extend(changes).extend(shape),
  ]);
}
