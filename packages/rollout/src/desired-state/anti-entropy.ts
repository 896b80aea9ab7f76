import type { RolloutHost } from '../host/host.js';
import type { DigestMessage } from '../protocol/messages.js';
import type { SpecStore } from './spec-store.js';

/** How long a member waits before it tells the others what it knows. Meanwhile, another one may do it for all. */
const waitMs = { least: 1_000, perMember: 10 };

/** Even without news: some member may have missed them. */
const repeatMs = 600_000;

/** A member that claims to know more specs is not asked any further. */
const specsLimit = 1_000_000;

const comparedLimit = 1_000;

/** Everybody hears news at the same time, but should not ask at the same time. */
const spreadPerMemberMs = 2;

/**
 * Brings all members to the same specs. A member tells the others a digest of what it knows. Those that know something else ask it for its
 * specs, and tell what they know if that is more.
 */
export class AntiEntropy {
  readonly #host: RolloutHost;
  readonly #store: SpecStore;
  /** The last ones. */
  #heard: DigestMessage | undefined;
  #isComparing = false;
  #isTelling = false;
  /** Pairs of digests. Members of different versions of tserf may never agree, and must not tell that all the time. */
  readonly #compared = new Set<string>();

  constructor(host: RolloutHost, store: SpecStore) {
    this.#host = host;
    this.#store = store;
  }

  /** Tells what this member knows from time to time. Never resolves. */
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

  /** Tells the others what this member knows, unless somebody else does it first. */
  async tellSoon(): Promise<void> {
    if (this.#isTelling) return;
    this.#isTelling = true;
    const before = this.#heard;
    const longestMs = 2 * (waitMs.least + waitMs.perMember * this.#host.members().length);
    await this.#host.pause(waitMs.least + longestMs * this.#host.random());
    this.#isTelling = false;
    if (this.#heard === before || this.#heard?.digest !== this.#store.digest) this.tell();
  }

  /** Several news at the same time are compared one after another, and old ones not at all. */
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
