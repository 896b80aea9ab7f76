// See docs/internals/protocol/rollouts.md, "Specs".

import { isDeepStrictEqual } from 'node:util';
import { readJson } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import { signedTextLimit } from '@tserf/signing';
import { isSha256, sha256Of } from '../manifest/manifest.js';
import type { RolloutAction } from './history.js';
import {
  envelopeLimitBytes,
  jsonBytes,
  nameSchema,
  resourceSchema,
  versionNameSchema,
} from './limits.js';
import { migratedSchema } from './migration.js';

/** Maximum number of specs (for different targets) stored per resource. The newest are kept. */
export const specsLimit = 100;

export const versionSchema = z.object({
  version: versionNameSchema,
  /**
   * The version's content, whose shape depends on the kind. Undefined if the resource is no longer
   * managed.
   */
  content: z.record(z.string(), z.unknown()).optional(),
});

/** A version of a resource. */
export type Version = Readonly<z.output<typeof versionSchema>>;

/**
 * Returns a version's `content.manifest`, which identifies its files, or undefined if it is missing
 * or invalid.
 */
export function manifestOf(version: Pick<Version, 'content'> | undefined): string | undefined {
  const manifest = version?.content?.['manifest'];
  return isSha256(manifest) ? manifest : undefined;
}

/** The placeholder version in a restart's spec. */
export const currentVersion = { version: 'current', content: {} } as const satisfies Version;

/** The subjects of the specs that stop and start a resource. Their versions only appear in messages. */
export const stopSubject = { version: 'stop', to: {}, isStop: true } as const;
export const startSubject = {
  version: 'start',
  content: {},
  to: {},
  isRestart: true,
  isStart: true,
} as const;

export const planSchema = z.object({
  /** How many nodes must be healthy on the new version before the others start. */
  canary: z.int().nonnegative('must be 0 or more'),
  /**
   * Maximum number of nodes out of service at the same time, as a number or a percentage of the
   * targets.
   */
  batch: z
    .string()
    .regex(/^[1-9]\d{0,5}%?$/, 'must be a number of nodes or a percentage: 3 or 25%'),
  /** The number of failed nodes that the rollout tolerates. */
  maxFailures: z.union([z.int().nonnegative('must be 0 or more'), z.literal('unlimited')]),
  /** Whether the operator expects some targets to reject the spec. They don't count as failed then. */
  allowRejections: z.boolean().optional(),
  /** Whether a step may take down the last serving node of a service. */
  allowDowntime: z.boolean().optional(),
  /**
   * If set, the rollout pauses after its canaries, and is canceled unless it is promoted within
   * this time.
   */
  pauseMs: z.int().positive('must be greater than 0').optional(),
});

/** How a rollout proceeds: canaries, batch size, tolerated failures and an optional pause. */
export type Plan = Readonly<z.output<typeof planSchema>>;

/** The part of a spec that says which nodes should have which version. */
export const assignmentSchema = versionSchema.extend({
  /** Selects the targets. See `memberSelector`. */
  to: z
    .record(z.string(), z.string())
    .refine((to) => Object.keys(to).length <= 20, 'has too many patterns'),
});

export type Assignment = Readonly<z.output<typeof assignmentSchema>>;

/** Maximum number of assignments in a spec's `before`. */
export const beforeLimit = 16;

/** Maximum number of postdated specs that one spec overrides. */
export const overridesLimit = 30;

/** The signed fields of a {@link Spec}. */
export const specSchema = assignmentSchema.extend({
  /** The signing time, in milliseconds since the epoch. The latest spec wins. */
  atMs: z.int().positive(),
  /**
   * Specs that were signed before this one, although they are dated later. An ID is a hash, so no
   * agent can list a spec that has yet to be signed.
   */
  overrides: z
    .array(z.object({ id: z.string().regex(/^[\da-f]{40}$/), atMs: z.int().positive() }))
    .max(overridesLimit)
    .optional(),
  resource: resourceSchema,
  /** The claimed issuer, such as `ada@laptop`. */
  by: nameSchema,
  plan: planSchema,
  /**
   * The targets' previous desired versions, for a rollback. The last one that selects a node applies
   * to it. Undefined if there were none, and empty if they were too varied to record.
   */
  before: z.array(assignmentSchema).max(beforeLimit).optional(),
  /**
   * Earlier versions that were committed or migrated. Each spec carries the list forward, so that
   * it survives even if all the nodes that saw those versions are replaced.
   */
  migrated: migratedSchema.optional(),
  /** The target that runs the migration, even if the version is known to have migrated. */
  migrateOn: nameSchema.optional(),
  /** Asks `prepare` to reuse nothing that it has made for earlier versions. */
  ignoresCache: z.boolean().optional(),
  isRollback: z.boolean().optional(),
  /** Set if the signer of a rollback named no targets, and obtained `to` from the cluster. */
  inheritsTargets: z.boolean().optional(),
  /**
   * Makes each target reactivate its installed version. Such a spec cannot serve as evidence. It is
   * never stored as desired state, unless it is a start.
   */
  isRestart: z.boolean().optional(),
  /** Marks a spec without content that keeps the resource stopped until a newer spec selects a node. */
  isStop: z.boolean().optional(),
  /** Marks a restart that ends a stop. Each target activates its desired version, unless that runs. */
  isStart: z.boolean().optional(),
  /**
   * For an auxiliary resource, makes each target restart the owner as part of its step. A node that
   * reconciles ignores this.
   */
  restartsOwner: z.boolean().optional(),
  /** Set if the signer did not have the content and obtained its hash from the cluster instead. */
  isKept: z.boolean().optional(),
  /** Marks a preview. `readSpec` rejects such a spec, so it can never be rolled out. */
  isDryRun: z.boolean().optional(),
  /** The rollout's one-time Ed25519 public key, in base64url. */
  rolloutKey: z.string().regex(/^[\w-]{43}$/),
});

export type SpecFields = Readonly<z.output<typeof specSchema>>;

/** Like `specSchema`, with a placeholder for each part of the plan that it cannot read. */
export const tolerantSpecSchema = specSchema.extend({
  plan: z.looseObject({}).transform((plan): Plan => {
    const readable = Object.entries(planSchema.shape).flatMap(([name, schema]) =>
      name in plan && schema.safeParse(plan[name]).success ? [[name, plan[name]]] : [],
    );
    return { canary: 0, batch: '1', maxFailures: 0, ...Object.fromEntries(readable) };
  }),
});

const requiresPlanSchema = z.object({
  requires: z.array(z.string()).refine((names) => names.includes('plan')),
});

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
   * For a spec with `isKept`, an earlier spec for the same version whose signer did have the
   * content.
   */
  original: signedSchema.optional(),
  /** For a spec with `inheritsTargets`, an earlier spec in which an operator chose them. */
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

/** The desired state of one resource: "the members with these tags should have this version". */
export type Spec = SpecFields & {
  /** A hash of the signed text, as 40 hex digits. It also identifies the spec's rollout. */
  readonly id: string;
  readonly envelope: Envelope;
};

/**
 * Parses an untrusted envelope. Returns undefined if it contains no valid spec. Signatures are not
 * checked.
 */
export function readSpec(envelope: Envelope | undefined): Spec | undefined {
  const spec = parseEnvelope(envelope);
  return spec?.isDryRun ? undefined : spec;
}

/** Like `readSpec`, for the spec of a dry run. */
export function readDryRun(envelope: Envelope): Spec | undefined {
  const spec = parseEnvelope(envelope);
  return spec?.isDryRun ? spec : undefined;
}

function parseEnvelope(envelope: Envelope | undefined): Spec | undefined {
  if (envelope === undefined) return undefined;
  if (jsonBytes(envelope) > envelopeLimitBytes) return undefined;
  const { command } = envelope.spec;
  const fields = command.includes('\n') ? undefined : readFields(command);
  return fields && { ...fields, id: specIdOf(envelope.spec), envelope };
}

/**
 * A node stores and forwards a spec even if a newer version has signed a plan that the node cannot
 * read. It doesn't act on such a spec, because the spec requires what has been replaced here.
 */
function readFields(command: string): SpecFields | undefined {
  const fields = readJson(specSchema, command);
  if (fields !== undefined || !readJson(requiresPlanSchema, command)) return fields;
  return readJson(tolerantSpecSchema, command);
}

export function specIdOf({ command }: Signed): string {
  return sha256Of(command).slice(0, 40);
}

/** Returns a command in the form that `@tserf/signing` verifies and records. */
export function signedText({ command, signature = '' }: Signed): string {
  return `${command}\n${signature}`;
}

export function actionOf(spec: Pick<Spec, 'isStart' | 'isRestart' | 'isRollback'>): RolloutAction {
  if (spec.isStart) return 'start';
  if (spec.isRestart) return 'restart';
  return spec.isRollback ? 'rollback' : 'update';
}

/** Whether a spec says if the resource should run, rather than which version it should have. */
export function isStopOrStart({ isStop, isStart }: Spec): boolean {
  return isStop === true || isStart === true;
}

type Dated = Pick<Spec, 'id' | 'atMs' | 'overrides'>;

/** Compares two specs by age. The result is positive if `one` is newer. */
export function compare(one: Dated, other: Dated): number {
  if (overrides(one, other)) return 1;
  if (overrides(other, one)) return -1;
  return one.atMs - other.atMs || (one.id < other.id ? -1 : Number(one.id > other.id));
}

/** Whether two specs lead to the same version with the same content. */
export function isSame(one: Version | undefined, other: Version | undefined): boolean {
  return one?.version === other?.version && isDeepStrictEqual(one?.content, other?.content);
}

/**
 * Adds a committed spec, and drops those that it supersedes. Returns `specs` itself if nothing
 * changes.
 */
export function remember(specs: readonly Spec[], spec: Spec): readonly Spec[] {
  if (specs.some((known) => known.id === spec.id || supersedes(known, spec))) return specs;
  const others = specs.filter((known) => !supersedes(spec, known));
  const all = oldestFirst([...others, spec]);
  // A spec for all nodes is never evicted, or those that it has superseded could come back.
  const evicted = all.length > specsLimit ? all.find((each) => !isForAll(each)) : undefined;
  return evicted === spec ? specs : all.filter((each) => each !== evicted);
}

/** A spec stays as long as it is needed to keep a postdated one from coming back. */
function supersedes(one: Spec, other: Spec): boolean {
  if (isStopOrStart(one) && !isStopOrStart(other)) return false;
  if (!isForAll(one) && !hasSameTargets(one, other)) return false;
  return [other, ...(other.overrides ?? [])].every((each) => compare(one, each) > 0);
}

/** A postdated spec goes before the first one that overrides it, even if later ones don't list it. */
function oldestFirst(specs: readonly Spec[]): Spec[] {
  const signedByMs = (spec: Spec) =>
    Math.min(spec.atMs, ...specs.flatMap((each) => (overrides(each, spec) ? each.atMs : [])));
  return specs.toSorted((one, other) => signedByMs(one) - signedByMs(other) || compare(one, other));
}

function overrides(one: Dated, other: Dated): boolean {
  return one.overrides?.some(({ id }) => id === other.id) ?? false;
}

export function isForAll({ to }: Pick<Spec, 'to'>): boolean {
  return Object.keys(to).length === 0;
}

export function hasSameTargets(one: Pick<Spec, 'to'>, other: Pick<Spec, 'to'>): boolean {
  return isDeepStrictEqual({ ...one.to }, { ...other.to });
}

/** Resolves a plan's `batch` to a number of nodes, which is at least one. */
export function batchSize({ batch }: Pick<Plan, 'batch'>, targetCount: number): number {
  const number = Number.parseInt(batch, 10);
  return Math.max(1, batch.endsWith('%') ? Math.ceil((number / 100) * targetCount) : number);
}

/** The number of failed nodes that a plan tolerates, which may be infinite. */
export function failureLimit({ maxFailures }: Plan): number {
  return maxFailures === 'unlimited' ? Number.POSITIVE_INFINITY : maxFailures;
}

/** An envelope in a state file, where a spec that can't be parsed means that the file is damaged. */
export const storedEnvelopeSchema = envelopeSchema.refine(
  (envelope) => readSpec(envelope) !== undefined,
);
