import { createMutex } from '@tserf/agent/experimental';
import { type StateFile, type StateFormat, TserfError } from '@tserf/agent/plugin';
import { type StepContext, StepError } from '@tserf/rollout';
import {
  digestOf,
  digestSchema,
  isSameRelease,
  type Release,
  releaseSchema,
} from '../app/release.js';
import type { ReleaseList } from '../app/release-list.js';
import { type Docker, noSignal } from './docker.js';

/** The download timeout is long because images can be gigabytes in size. */
export const downloadLimitMs = 60 * 60_000;

export const lookupFormat: StateFormat<Release | null> = {
  version: 1,
  kind: 'cache',
  schema: releaseSchema.nullable(),
  empty: null,
};

export interface ImageRecords {
  readonly list: Pick<ReleaseList, 'all'>;
  /**
   * The image from the most recent `lookUp`. Only one such image is kept, because any member can
   * request a lookup.
   */
  readonly lookedUp: StateFile<Release | null>;
}

/** Returns a release's image reference. Docker pulls by its digest, and displays its tag. */
export function referenceOf(release: Release): string {
  return `${tagOf(release)}@${digestOf(release)}`;
}

/** Manages one app's images on this node. It deletes only images that it pulled. */
export class Images {
  readonly #docker: Docker;
  readonly #records: ImageRecords;
  readonly #serialize = createMutex();

  constructor(docker: Docker, records: ImageRecords) {
    this.#docker = docker;
    this.#records = records;
  }

  /** Pulls the image that a version's tag currently points to, and returns its digest. */
  lookUp({ version, location }: Omit<Release, 'content'>, signal: AbortSignal): Promise<string> {
    const { list, lookedUp } = this.#records;
    return this.#serialize(async () => {
      const output = await this.#pull(tagOf({ version, location }), signal);
      const digest = digestSchema.safeParse(/^Digest: (\S+)$/m.exec(output)?.[1]).data;
      if (digest === undefined)
        throw new StepError(
          "'docker pull' printed no digest (if 'docker' is Podman, install Docker: apps with 'image' need it)",
        );
      const release = { version, location, content: { digest } };
      const previous = lookedUp.value;
      if (previous !== null && !isSameRelease(previous, release))
        await this.delete(previous, list.all);
      await lookedUp.write(release);
      return digest;
    });
  }

  /** @throws {StepError} If the release's tag points to another image. */
  async checkTag(release: Release, { enter, signal }: StepContext): Promise<void> {
    enter('downloading the image');
    const found = await this.lookUp(release, signal);
    if (found === digestOf(release)) return;
    throw new StepError(
      `the tag ${release.version} points to ${found} on this node, but the deploy expects ${digestOf(release)}: use -checksum to specify which image to deploy`,
    );
  }

  async has(release: Release, signal: AbortSignal): Promise<boolean> {
    return (await this.#digestsOf(referenceOf(release), signal)) !== undefined;
  }

  /**
   * Pulls an image if it is missing, which can happen to a kept release after `docker image prune`.
   */
  async ensure(release: Release, { enter, signal }: StepContext): Promise<void> {
    if (await this.has(release, signal)) return;
    enter('downloading the image');
    await this.#pull(referenceOf(release), signal);
  }

  /** Deletes these images, and the one that was looked up last. */
  clear(releases: readonly Release[]): Promise<void> {
    const { lookedUp } = this.#records;
    return this.#serialize(async () => {
      for (const release of releases) await this.delete(release, []);
      if (lookedUp.value !== null) await this.delete(lookedUp.value, []);
      await lookedUp.delete();
    });
  }

  /** Deletes an image unless a kept release uses it. Several versions can share one image. */
  async delete(release: Release, kept: readonly Release[]): Promise<void> {
    if (kept.some((other) => isSameRelease({ ...other, version: release.version }, release)))
      return;
    const tag = tagOf(release);
    const isTagged = (await this.#digestsOf(tag, noSignal))?.includes(`@${digestOf(release)}`);
    const references = [...(isTagged ? [tag] : []), referenceOf(release)];
    // Ignore errors: the image may already be gone, or may be in use by another container.
    await this.#docker.run(['image', 'rm', ...references], noSignal).catch(() => undefined);
  }

  /** Returns the digests of a local image, or undefined if Docker does not have it. */
  async #digestsOf(reference: string, signal: AbortSignal): Promise<string | undefined> {
    const inspect = ['image', 'inspect', reference];
    return this.#docker.format(inspect, '{{.RepoDigests}}', signal).then(String, () => undefined);
  }

  #pull(reference: string, signal: AbortSignal): Promise<string> {
    return this.#docker.run(['pull', reference], signal, { timeoutMs: downloadLimitMs });
  }
}

function tagOf({ version, location }: Omit<Release, 'content'>): string {
  if (location.runtime !== 'container')
    throw new TserfError('CONFLICT', `the release ${version} is not an image`);
  return `${location.image}:${version}`;
}
