// See docs/internals/protocol/rollouts.md, "Specs".

import { isDeepStrictEqual } from 'node:util';
import { readJson, z } from '@tserf/agent/plugin';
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

/** Maximum number of specs, for different targets, that are stored for a resource. The newest are kept. */
export const specsLimit = 100;

export const versionSchema = z.object({
  version: versionNameSchema,
  /** What the version consists of. Only the kind of resource knows its form. Missing when the resource is no longer managed. */
  content: z.record(z.string(), z.unknown()).optional(),
});

/** A version of a resource. */
export type Version = Readonly<z.output<typeof versionSchema>>;

/** A version's `content.manifest`, which identifies its files; undefined if it has none, or an invalid one. */
export function manifestOf(version: Pick<Version, 'content'> | undefined): string | undefined {
  const manifest = version?.content?.['manifest'];
  return isSha256(manifest) ? manifest : undefined;
}

/** What the spec of a restart has in place of a version. */
export const currentVersion = { version: 'current', content: {} } as const satisfies Version;

export const planSchema = z.object({
  /** How many nodes must be healthy on the new version before the others start. */
  canary: z.int().nonnegative('must be 0 or more'),
  /** At most this many nodes are out of service at the same time: a number, or a percentage of the targets. */
  batch: z
    .string()
    .regex(/^[1-9]\d{0,5}%?$/, 'must be a number of nodes or a percentage: 3 or 25%'),
  /** The rollout continues with this many failed nodes. */
  maxFailures: z.int().nonnegative('must be 0 or more'),
  /** Whether a step may take the last serving node of a service. */
  allowDowntime: z.boolean().optional(),
  /** If set, the rollout pauses after its canaries, and is canceled unless it is promoted within this time. */
  pauseMs: z.int().positive('must be longer than 0').optional(),
});

export type Plan = Readonly<z.output<typeof planSchema>>;

export const specSchema = versionSchema.extend({
  /** When it was signed, in milliseconds since the epoch. The spec with the latest time wins. */
  atMs: z.int().positive(),
  resource: resourceSchema,
  /** Selects the targets: see `memberSelector`. */
  to: z
    .record(z.string(), z.string())
    .refine((to) => Object.keys(to).length <= 20, 'has too many patterns'),
  /** Who claims to have issued it, such as `ada@laptop`. */
  by: nameSchema,
  plan: planSchema,
  /** Where a rollback leads. A rollback has none, so that a second one changes nothing. */
  before: versionSchema.optional(),
  /** Earlier versions that were committed or have migrated. Each spec passes them on, so they outlive the nodes that saw them. */
  migrated: migratedSchema.optional(),
  isRollback: z.boolean().optional(),
  /** Each target activates the version that it has once more. Such a spec is never stored as desired state, and vouches for nothing. */
  isRestart: z.boolean().optional(),
  /** The signer did not have the content, and took its hash from the cluster. */
  isKept: z.boolean().optional(),
  /** The signer only wants to see what would change. `readSpec` does not accept such a spec, so it can never be rolled out. */
  isDryRun: z.boolean().optional(),
  /** The public half of the rollout's one-time Ed25519 key, in base64url. */
  rolloutKey: z.string().regex(/^[\w-]{43}$/),
});

export type SpecFields = Readonly<z.output<typeof specSchema>>;

export const signedSchema = z.object({
  /** The exact JSON text that was signed. Members pass it on unchanged, so unknown fields survive. */
  command: z.string().max(signedTextLimit),
  /** The operator's SSH signature in base64. Missing if the plugin accepts unsigned commands. */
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
  /** For a spec with `isKept`: a spec of the same version whose signer had the content. */
  original: signedSchema.optional(),
  /** For a rollback: the spec that it undoes, which confirms its targets. */
  undoes: signedSchema.optional(),
  /** The `original` that a rollback from this spec will need. */
  previous: signedSchema.optional(),
  /** Proves that the rollout has succeeded. */
  commit: proofSchema.optional(),
});

/** A spec as it is stored and sent. Each field proves itself, so any member can pass it on. */
export type Envelope = Readonly<z.output<typeof envelopeSchema>>;

/** The desired state of one resource: "the members with these tags should have this version". */
export type Spec = SpecFields & {
  /** A hash of the signed text, in 40 hexadecimal digits. It also identifies the spec's rollout. */
  readonly id: string;
  readonly envelope: Envelope;
};

/** Undefined if the envelope, which may come from another member, contains no valid spec. Signatures are not checked. */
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
  if (envelope === undefined || jsonBytes(envelope) > envelopeLimitBytes) return undefined;
  const { command } = envelope.spec;
  const fields = command.includes('\n') ? undefined : readJson(specSchema, command);
  return fields && { ...fields, id: specIdOf(envelope.spec), envelope };
}

export function specIdOf({ command }: Signed): string {
  return sha256Of(command).slice(0, 40);
}

/** The form in which `@tserf/signing` verifies and records a command. */
export function signedText({ command, signature = '' }: Signed): string {
  return `${command}\n${signature}`;
}

export function actionOf(spec: Pick<Spec, 'isRestart' | 'isRollback'>): RolloutAction {
  if (spec.isRestart) return 'restart';
  return spec.isRollback ? 'rollback' : 'update';
}

/** Positive if `one` is newer. */
export function compare(one: Spec, other: Spec): number {
  return one.atMs - other.atMs || (one.id < other.id ? -1 : Number(one.id > other.id));
}

/** Whether two specs lead to the same version with the same content. */
export function isSame(one: Version | undefined, other: Version | undefined): boolean {
  return one?.version === other?.version && isDeepStrictEqual(one?.content, other?.content);
}

/** Where a rollback from `next` will lead, given the newest spec of its targets. Repeating a version does not change that. */
export function versionBefore(next: Version, newest: Spec | undefined): Version | undefined {
  if (newest?.content === undefined) return undefined;
  return isSame(newest, next) ? newest.before : versionSchema.parse(newest);
}

/** Adds a committed spec. Of those for the same targets, the newest is kept. Returns `specs` itself if nothing changes. */
export function remember(specs: readonly Spec[], spec: Spec): readonly Spec[] {
  const known = specs.find((each) => hasSameTargets(each, spec));
  if (known !== undefined && compare(known, spec) >= 0) return specs;
  const others = specs.filter((each) => each !== known);
  const newest = [...others, spec].sort(compare).slice(-specsLimit);
  return newest.includes(spec) ? newest : specs;
}

export function hasSameTargets(one: Pick<Spec, 'to'>, other: Pick<Spec, 'to'>): boolean {
  return isDeepStrictEqual({ ...one.to }, { ...other.to });
}

/** The number of nodes that a plan's `batch` means among this many targets: at least one. */
export function batchSize({ batch }: Pick<Plan, 'batch'>, targetCount: number): number {
  const number = Number.parseInt(batch, 10);
  return Math.max(1, batch.endsWith('%') ? Math.ceil((number / 100) * targetCount) : number);
}
