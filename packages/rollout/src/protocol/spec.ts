// What an operator can ask for. A spec is one signed request about one resource, and has one action,
// which is its `type`. (In all signed commands, the field `action` selects the role.)
//
//   type       asks the targets to                     is rolled out    becomes desired state
//   update     install a version                       yes              yes
//   rollback   go back to a version that they keep     yes              yes
//   restart    restart whichever version they run      yes              no
//   start      run their desired version again         yes              yes
//   stop       stop, and stay stopped                  no               yes
//   forget     stop managing the resource              no               yes
//   dry-run    report what an update would change      no               no
//
// A spec that is rolled out takes effect only if its rollout commits it. The signer commits a stop or
// a `forget` itself, and each node then acts on its own. See docs/internals/protocol/rollouts.md.

import { isDeepStrictEqual } from 'node:util';
import { z } from '@tserf/agent/plugin';
import { isSha256 } from '../manifest/manifest.js';
import type { Envelope } from './envelope.js';
import { nameSchema, resourceSchema, versionNameSchema } from './limits.js';
import { migratedSchema } from './migration.js';
import { planSchema } from './plan.js';

/** Maximum number of assignments in a spec's `before`. */
export const beforeLimit = 16;

/** Maximum number of postdated specs that one spec overrides. */
export const overridesLimit = 30;

/** Selects the targets by their tags and name. If it is empty, all nodes are selected. */
const toSchema = z
  .record(z.string(), z.string())
  .refine((to) => Object.keys(to).length <= 20, 'has too many patterns');

export const versionSchema = z.object({
  version: versionNameSchema,
  /** What to install. Its shape depends on the kind. */
  content: z.record(z.string(), z.unknown()),
});

/** A version of a resource. */
export type Version = Readonly<z.output<typeof versionSchema>>;

/** Says which nodes should have which version. */
export const assignmentSchema = versionSchema.extend({ to: toSchema });

export type Assignment = Readonly<z.output<typeof assignmentSchema>>;

/** The fields that every spec has, including those of later versions of tserf. */
export const commonSpecSchema = z.object({
  resource: resourceSchema,
  to: toSchema,
  /** The claimed issuer, such as `ada@laptop`. */
  by: nameSchema,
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
  /** A one-time Ed25519 public key, in base64url. It proves the rollout's steps, and the commit. */
  rolloutKey: z.string().regex(/^[\w-]{43}$/),
});

const forAllNodesSchema = commonSpecSchema.extend({ to: z.record(z.string(), z.never()) });

const newVersionSchema = commonSpecSchema.extend({
  ...versionSchema.shape,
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
  /**
   * When an operator last started the resource, which ends all earlier stops. If this spec is to
   * start it, that is its own `atMs`. Otherwise it is carried forward, and a later stop stays in force.
   */
  startedMs: z.int().positive().optional(),
});

/** Installs a version on the targets, after running its migration unless that has been done. */
export const updateSchema = newVersionSchema.extend({
  type: z.literal('update'),
  /** The target that runs the migration, even if the version is known to have migrated. */
  migrateOn: nameSchema.optional(),
  /** Asks `prepare` to reuse nothing that it has made for earlier versions. */
  ignoresCache: z.boolean().optional(),
  /**
   * For an auxiliary resource, makes each target restart the owner as part of its step. A node that
   * reconciles ignores this.
   */
  restartsOwner: z.boolean().optional(),
  /**
   * Set if the signer did not have the content, and obtained it from the cluster. The envelope's
   * `original` must then vouch for it.
   */
  isKept: z.boolean().optional(),
});

/**
 * Puts the targets back on a version that they have kept, without a migration. The signer obtains the
 * content from the cluster, so the envelope's `original` must vouch for it.
 */
const rollbackSchema = newVersionSchema.extend({
  type: z.literal('rollback'),
  /** Set if the signer obtained `to` from the cluster too. The envelope's `undoes` vouches for it. */
  inheritsTargets: z.boolean().optional(),
});

/**
 * Restarts the version that each target runs. A node that misses it doesn't restart later, and one
 * that is stopped refuses it.
 */
const restartSchema = commonSpecSchema.extend({ type: z.literal('restart'), plan: planSchema });

/** Ends a stop, unless it fails. Each node activates its desired version, if that isn't running. */
const startSchema = forAllNodesSchema.extend({ type: z.literal('start'), plan: planSchema });

/**
 * Stops the resource on all nodes, which keep their desired versions for a later start. They refuse
 * to activate any version until a spec ends the stop: see `endsStop` in precedence.ts.
 */
const stopSchema = forAllNodesSchema.extend({ type: z.literal('stop') });

/**
 * Discards the desired state, including a stop. Nodes neither start nor stop anything, and new ones
 * get nothing. The command that removes an app signs one too.
 */
const forgetSchema = forAllNodesSchema.extend({ type: z.literal('forget') });

/** Reports what an update would change. It is not a {@link Spec}, so it can never be rolled out. */
export const dryRunSpecSchema = commonSpecSchema.extend({
  type: z.literal('dry-run'),
  ...updateSchema.pick({ version: true, content: true, plan: true, migrateOn: true }).shape,
});

export const rolloutSpecSchemas = [
  updateSchema,
  rollbackSchema,
  restartSchema,
  startSchema,
] as const;

/** The signed fields of a spec whose action this version of tserf knows. */
export const specSchema = z.discriminatedUnion('type', [
  ...rolloutSpecSchemas,
  stopSchema,
  forgetSchema,
]);

export type SpecFields = Readonly<z.output<typeof specSchema>>;

export type DryRunFields = Readonly<z.output<typeof dryRunSpecSchema>>;

/** A later version's action. Nodes store and forward such a spec, but never act on it. */
interface UnknownFields extends Readonly<z.output<typeof commonSpecSchema>> {
  readonly type: 'unknown';
  /** The `type` that was signed. */
  readonly signedType: string;
}

interface Identified {
  /** A hash of the signed text, as 40 hex digits. It also identifies the spec's rollout. */
  readonly id: string;
  readonly envelope: Envelope;
}

/** An operator's request about one resource, such as "the web servers should have version 1.7". */
export type Spec = (SpecFields | UnknownFields) & Identified;

/** The specs with one of these actions. */
export type SpecOf<Type extends Spec['type']> = Extract<Spec, { readonly type: Type }>;

/** A spec that names a version. Only these are ever installed. */
export type VersionSpec = SpecOf<'update' | 'rollback'>;

/** A spec that a coordinator rolls out. */
export type RolloutSpec = SpecOf<'update' | 'rollback' | 'restart' | 'start'>;

export type DryRunSpec = DryRunFields & Identified;

export function hasVersion<Each extends { readonly type: string }>(
  spec: Each | undefined,
): spec is Extract<Each, { readonly type: VersionSpec['type'] }> {
  return spec?.type === 'update' || spec?.type === 'rollback';
}

export function isRolledOut(spec: Spec | undefined): spec is RolloutSpec {
  return hasVersion(spec) || spec?.type === 'restart' || spec?.type === 'start';
}

/** Returns the version that a spec names, if any. */
export function versionOf(spec: Spec): string | undefined {
  return hasVersion(spec) ? spec.version : undefined;
}

/** Whether the signer had to take the content from the cluster, without seeing it. */
export function isKept(spec: VersionSpec): boolean {
  return spec.type === 'rollback' || spec.isKept === true;
}

/** Returns the update that a dry run previews. It has the dry run's ID and signature. */
export function previewedUpdate(dryRun: DryRunSpec): SpecOf<'update'> {
  return { ...dryRun, type: 'update' };
}

/**
 * Returns a version's `content.manifest`, which identifies its files, or undefined if it is missing
 * or invalid.
 */
export function manifestOf(version: Pick<Version, 'content'> | undefined): string | undefined {
  const manifest = version?.content['manifest'];
  return isSha256(manifest) ? manifest : undefined;
}

/** Whether two specs lead to the same version with the same content. */
export function isSame(one: Version | undefined, other: Version | undefined): boolean {
  return one?.version === other?.version && isDeepStrictEqual(one?.content, other?.content);
}

export function isForAll({ to }: Pick<Spec, 'to'>): boolean {
  return Object.keys(to).length === 0;
}

export function hasSameTargets(one: Pick<Spec, 'to'>, other: Pick<Spec, 'to'>): boolean {
  return isDeepStrictEqual({ ...one.to }, { ...other.to });
}
