import type { RolloutHost } from '../host/host.js';
import type { DigestMessage } from '../protocol/messages.js';
import type { SpecStore } from './spec-store.js';

/** Delay before a member announces its digest. Another member may announce the same one meanwhile. */
const waitMs = { least: 1_000, perMember: 10 };

/** Interval at which the digest is announced even without changes, because a member may have missed it. */
const repeatMs = 600_000;

/** A member that claims to know more specs is not asked any further. */
const specsLimit = 1_000_000;

const comparedLimit = 1_000;

/** All members receive a digest at the same time, so their requests are spread out. */
const spreadPerMemberMs = 2;

/**
 * Makes the desired state converge. A member announces a digest of its specs. Members with a different digest fetch its specs, and
 * announce their own digest if they know more.
 */
export class AntiEntropy {
  readonly #host: RolloutHost;
  readonly #store: SpecStore;
  /** The most recent digest from another member. */
  #heard: DigestMessage | undefined;
  #isComparing = false;
  #isTelling = false;
  /** Pairs of digests that were already compared. Different versions of tserf may never agree, and must not announce that forever. */
  readonly #compared = new Set<string>();

  constructor(host: RolloutHost, store: SpecStore) {
    this.#host = host;
    this.#store = store;
  }

  /** Announces the digest periodically. Never resolves. */
  async run(): Promise<void> {
    for (;;) {
      await this.#host.pause(repeatMs * (0.5 + this.#host.random()));
      this.#compared.clear();
      await this.tellSoon();
    }
  }

  tell(): void {
    const { digest, resources } = this.#store;
    if (resources.length > 0)
      this.#host.tellAll({ type: 'digest', from: this.#host.self.name, digest });
  }

  /** Announces the digest after a random delay, unless another member announces the same one first. */
  async tellSoon(): Promise<void> {
    if (this.#isTelling) return;
    this.#isTelling = true;
    const before = this.#heard;
    const longestMs = 2 * (waitMs.least + waitMs.perMember * this.#host.members().length);
    await this.#host.pause(waitMs.least + longestMs * this.#host.random());
    this.#isTelling = false;
    if (this.#heard === before || this.#heard?.digest !== this.#store.digest) this.tell();
  }

  /** Digests are processed serially; superseded ones are skipped. */
  async hear(message: DigestMessage): Promise<void> {
    this.#heard = message;
    if (this.#isComparing) return;
    this.#isComparing = true;
    try {
      for (let last: DigestMessage | undefined; last !== this.#heard; ) {
        last = this.#heard;
        await this.#compare(last);
      }
    } finally {
      this.#isComparing = false;
    }
  }

  /** Learns all specs that a member knows. */
  async fetchSpecs(from: string): Promise<void> {
    for (let offset = 0; offset < specsLimit; ) {
      const answer = await this.#host.ask(from, { type: 'specs', offset });
      const { specs = [] } = answer ?? {};
      if (specs.length === 0) break;
      await this.#store.learn(specs);
      offset += specs.length;
    }
  }

  async #compare({ from, digest }: DigestMessage): Promise<void> {
    const host = this.#host;
    if (digest === this.#store.digest || from === host.self.name) return;
    await host.pause(host.random() * host.members().length * spreadPerMemberMs);
    await this.fetchSpecs(from);
    const pair = `${digest} ${this.#store.digest}`;
    if (digest === this.#store.digest || this.#compared.has(pair)) return;
    if (this.#compared.size >= comparedLimit) this.#compared.clear();
    this.#compared.add(pair);
    void this.tellSoon();
  }
}
