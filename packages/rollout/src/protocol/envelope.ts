// How specs are stored and sent. See docs/internals/protocol/rollouts.md, "Specs".

import { readJson } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import { signedTextLimit } from '@tserf/signing';
import { sha256Of } from '../manifest/manifest.js';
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

export const signedSchema = z.object({
  /**
   * The exact JSON text that was signed. Members forward it unchanged, so unknown fields are
   * preserved.
   */
  command: z.string().max(signedTextLimit),
  /** The operator's SSH signature in base64. Undefined if the plugin accepts unsigned commands. */
  signature: z
    .string()
    .max(signedTextLimit)
    .regex(/^[A-Za-z\d+/=]*$/)
    .optional(),
});

/** A command with its operator's signature. */
export type Signed = Readonly<z.output<typeof signedSchema>>;

/** A signature by the rollout key, in base64url. */
export const proofSchema = z.string().max(86);

export const envelopeSchema = z.object({
  spec: signedSchema,
  /**
   * For a rollback or a kept update, an earlier spec for the same version whose signer did have the
   * content.
   */
  original: signedSchema.optional(),
  /** For a rollback with `inheritsTargets`, an earlier spec in which an operator chose them. */
  undoes: signedSchema.optional(),
  /** The `original` that a rollback from this spec will need. */
  previous: signedSchema.optional(),
  /** Proves that the rollout has succeeded. */
  commit: proofSchema.optional(),
});

/**
 * A spec in its storage and wire format. Every field is self-authenticating, so any member can
 * forward it.
 */
export type Envelope = Readonly<z.output<typeof envelopeSchema>>;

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
      readJson(unknownSpecSchema, command),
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

export function specIdOf({ command }: Signed): string {
  return sha256Of(command).slice(0, 40);
}

/** Returns a command in the form that `@tserf/signing` verifies and records. */
export function signedText({ command, signature = '' }: Signed): string {
  return `${command}\n${signature}`;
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
