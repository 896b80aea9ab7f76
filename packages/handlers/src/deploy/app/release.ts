import { resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { z } from '@tserf/agent/plugin';
import { manifestOf, sha256Schema, type Version } from '@tserf/rollout';
import { optionNames, writtenDefinitionSchema } from './definition.js';
import { nameSchema } from './names.js';
import type { AppOptions } from './options.js';

export const digestSchema = z.string().regex(/^sha256:[0-9a-f]{64}$/);

/** The content of a spec with files. */
export const filesContentSchema = z.strictObject({
  manifest: sha256Schema,
  /**
   * The options that the release's definition sets, if it has one. A rollout must know about a
   * migration before any node has the files. Each node compares this list with the file.
   */
  defines: z.array(z.string()).optional(),
});

/** The content of a container's spec. The same digest means the same image on all nodes. */
export const imageContentSchema = z.strictObject({
  digest: digestSchema,
  /**
   * Set if the signer got the digest from an agent. Each target then verifies the digest against
   * the tag in its own registry.
   */
  isFromTag: z.literal(true).optional(),
});

/** All that this version knows in a spec's content, including the options of a definition. */
export const knownContentSchema = z
  .object({
    ...filesContentSchema.shape,
    ...imageContentSchema.shape,
    defines: z.array(z.enum(optionNames)),
  })
  .partial()
  .strict();

const locationSchema = z.discriminatedUnion('runtime', [
  z.object({ runtime: z.literal('systemd') }),
  z.object({ runtime: z.literal('hooks'), dir: z.string().startsWith('/') }),
  z.object({ runtime: z.literal('container'), image: z.string().min(1) }),
]);

/** Which runtime a release belongs to, and where that runtime keeps it. */
export type Location = Readonly<z.output<typeof locationSchema>>;

export const releaseSchema = z.object({
  version: nameSchema,
  /** The content of the release's spec. */
  content: z.record(z.string(), z.unknown()),
  location: locationSchema,
  /** From the signed files, because the app can change its release directory. */
  definition: writtenDefinitionSchema.optional(),
});

/** A version of an app on this node. It keeps its location when the app's options change. */
export type Release = Readonly<z.output<typeof releaseSchema>>;

/** What a runtime has selected, which a deploy may not have installed. */
export interface Current {
  /** The target of a link, or an image reference. */
  readonly name: string;
  readonly version: string;
  is(release: Release): boolean;
}

/** The option that selects each runtime. */
export const runtimeOptions = { systemd: 'run', hooks: 'dir', container: 'image' } as const;

/** Returns where new releases are installed. */
export function locationOf({ dir, image }: Pick<AppOptions, 'dir' | 'image'>): Location {
  if (dir !== undefined) return { runtime: 'hooks', dir: resolve(dir) };
  return image === undefined ? { runtime: 'systemd' } : { runtime: 'container', image };
}

/**
 * Returns a key that is equal for locations whose releases replace each other. An app has only one
 * container, whichever repository its image comes from.
 */
export function runtimeKey(location: Location): string {
  return location.runtime === 'hooks' ? location.dir : location.runtime;
}

/** Whether both have the same name, and the same files or image. */
export function isSameVersion(one: Version, other: Version): boolean {
  return (
    one.version === other.version &&
    manifestOf(one) === manifestOf(other) &&
    digestOf(one) === digestOf(other)
  );
}

/** Whether both occupy the same directory, or have the same image reference. */
export function isSameRelease(one: Release, other: Release): boolean {
  return (
    one.version === other.version &&
    digestOf(one) === digestOf(other) &&
    isDeepStrictEqual(one.location, other.location)
  );
}

/** Returns the options that a version's definition sets, or undefined if it has none. */
export function definedOptionsOf({
  content,
}: Pick<Version, 'content'>): readonly string[] | undefined {
  return filesContentSchema.safeParse(content).data?.defines;
}

/** Returns the digest of a version's image, or undefined if it consists of files. */
export function digestOf({ content }: Version): string | undefined {
  const digest = content?.['digest'];
  return typeof digest === 'string' ? digest : undefined;
}
