import { join } from 'node:path';
import { createMutex } from '@tserf/agent/plugin';
import { type Spec, type StepContext, StepError, type Version } from '@tserf/rollout';
import type { AppContext } from '../app/app.js';
import type { ContainerOptions } from '../app/options.js';
import { ReleaseList } from '../app/release-list.js';
import { type Docker, noSignal } from './docker.js';
import { digestSchema, imageContentSchema } from './protocol.js';

/** The download timeout is long because images can be gigabytes in size. */
export const downloadLimitMs = 60 * 60_000;

/** Manages one app's images on this node. It deletes only images that it pulled. */
export class Images {
  /** The releases, identified by `referenceOf`. */
  readonly list: ReleaseList;
  /**
   * The image from the most recent `lookUp`. Only one such image is kept, because any member can
   * request a lookup.
   */
  readonly #lookedUp: ReleaseList;
  readonly #docker: Docker;
  readonly #repository: string;
  readonly #serialize = createMutex();

  constructor(docker: Docker, { name, stateDir }: AppContext, { image, keep }: ContainerOptions) {
    const keyOf = (release: Version) => this.referenceOf(release);
    this.#docker = docker;
    this.#repository = image;
    this.list = new ReleaseList({
      path: join(stateDir, `images-${name}.json`),
      keep,
      keyOf,
      remove: (release) => this.#deleteUnless(release, (other) => keyOf(other) !== keyOf(release)),
    });
    this.#lookedUp = new ReleaseList({
      path: join(stateDir, `lookup-${name}.json`),
      keep,
      keyOf,
      remove: (release) => this.#deleteUnless(release, () => true),
    });
  }

  /** Returns a release's image reference. Docker pulls by its digest, and displays its tag. */
  referenceOf(release: Version): string {
    return `${this.#repository}:${release.version}@${digestOf(release)}`;
  }

  /** Pulls the image that a version's tag currently points to, and returns its digest. */
  lookUp(version: string, signal: AbortSignal): Promise<string> {
    return this.#serialize(async () => {
      const output = await this.#pull(`${this.#repository}:${version}`, signal);
      const digest = digestSchema.safeParse(/^Digest: (\S+)$/m.exec(output)?.[1]).data;
      if (digest === undefined) throw new StepError("'docker pull' printed no digest");
      const release = { version, content: { digest } };
      if ((await this.#lookedUp.find(this.referenceOf(release))) === undefined)
        await this.#lookedUp.add(release, undefined);
      return digest;
    });
  }

  /** Pulls a spec's image and adds it to the release list. */
  async add(spec: Spec, running: string | undefined, step: StepContext): Promise<void> {
    const isListed = (await this.list.find(this.referenceOf(spec))) !== undefined;
    // Check the tag only during the original rollout. The tag may be moved later, but by then the
    // targets have already verified the spec.
    const isNew = !isListed && !step.isReconciling && !spec.isKept;
    if (isNew && spec.content?.['isFromTag']) await this.#checkTag(spec, step);
    if (!isListed) await this.list.add(spec, running);
    await this.ensure(spec, step);
  }

  /**
   * Pulls an image if it is missing, which can happen to a kept release after `docker image prune`.
   */
  async ensure(release: Version, { enter, signal }: StepContext): Promise<void> {
    const reference = this.referenceOf(release);
    if ((await this.#digestsOf(reference, signal)) !== undefined) return;
    enter('downloading the image');
    await this.#pull(reference, signal);
  }

  /** Deletes all images. */
  async clear(): Promise<void> {
    const { releases } = await this.list.read();
    for (const release of releases) await this.#delete(release);
    await this.list.clear();
    await this.#serialize(() => this.#lookedUp.clear());
  }

  async #checkTag(spec: Spec, { enter, signal }: StepContext): Promise<void> {
    enter('downloading the image');
    const found = await this.lookUp(spec.version, signal);
    if (found === digestOf(spec)) return;
    throw new StepError(
      `the tag ${spec.version} points to ${found} on this node, but the deploy expects ${digestOf(spec)}: use -checksum to specify which image to deploy`,
    );
  }

  /** Deletes an image unless another release uses it. Several versions can share one image. */
  async #deleteUnless(release: Version, counts: (other: Version) => boolean): Promise<void> {
    const { releases } = await this.list.read();
    if (!releases.some((other) => counts(other) && digestOf(other) === digestOf(release)))
      await this.#delete(release);
  }

  async #delete(release: Version): Promise<void> {
    const tag = `${this.#repository}:${release.version}`;
    const isTagged = (await this.#digestsOf(tag, noSignal))?.includes(`@${digestOf(release)}`);
    const references = [...(isTagged ? [tag] : []), this.referenceOf(release)];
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

function digestOf({ content }: Version): string | undefined {
  return imageContentSchema.safeParse(content).data?.digest;
}
