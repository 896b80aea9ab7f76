import type { SwimNotice } from '../swim/output.js';
import { changeTags, encodeTags, metaLimitBytes, type TagChanges } from '../wire/tags.js';
import type { SerfContext } from './context.js';
import type { RequestId } from './input.js';
import { withMarker } from './marker.js';
import { released, type Tags, type Unfitness, unfitTag } from './member.js';
import { tagsProblem } from './options-problem.js';

/** The token of an update that no request waits for. Requests have positive IDs. */
const unrequested = -1;

/** Older protocols send only the role. */
const firstProtocolWithTags = 3;

/** Holds this node's tags and announces changes to them (protocol/serf §5, §10.5). */
export class OwnTags {
  readonly #context: SerfContext;
  /** The tags that the application has set. */
  #tags: Tags;
  #unfitness: Unfitness | undefined;
  /** Updates that the membership layer is announcing. */
  readonly #updates = new Set<RequestId>();

  constructor(context: SerfContext) {
    this.#context = context;
    this.#tags = { ...context.options.tags };
  }

  /** The tags as announced. The application's own take precedence if `unfit` doesn't fit. */
  get tags(): Tags {
    const { protocol } = this.#context.options;
    if (this.#unfitness === undefined || protocol < firstProtocolWithTags) return this.#tags;
    if (this.#tags[unfitTag] === released) return this.#tags;
    const tags = changeTags(this.#tags, { set: { [unfitTag]: this.#unfitness } });
    // The marker needs the last byte.
    return encodeTags(tags, protocol).length < metaLimitBytes ? tags : this.#tags;
  }

  /** Announces or withdraws the `unfit` tag. Returns false if it cannot be sent. */
  setUnfitness(unfitness: Unfitness | undefined): boolean {
    const before = this.tags[unfitTag];
    this.#unfitness = unfitness;
    const after = this.tags[unfitTag];
    const timeoutMs = this.#context.options.broadcastTimeoutMs;
    if (after !== before)
      this.#context.feedSwim({ type: 'updateMeta', token: unrequested, timeoutMs });
    return unfitness === undefined || after === unfitness || after === released;
  }

  /** Encodes the tags as metadata for the membership layer. */
  meta(): Uint8Array {
    const { protocol, disableBursts, crashWatch, hasAgent } = this.#context.options;
    const meta = encodeTags(this.tags, protocol);
    return disableBursts ? meta : withMarker(meta, { crashWatch, hasAgent });
  }

  update(request: RequestId, changes: TagChanges): void {
    const { options, emit } = this.#context;
    const changed = changeTags(this.#tags, changes);
    // An application that copies its announced tags must not make this node unfit for good.
    const isCopied = this.#unfitness !== undefined && changes.set?.[unfitTag] === this.#unfitness;
    const tags = isCopied ? changeTags(changed, { delete: [unfitTag] }) : changed;
    const error = tagsProblem(tags, options.protocol);
    if (error !== undefined) {
      emit({ type: 'done', request, error });
      return;
    }
    this.#tags = tags;
    this.#updates.add(request);
    const timeoutMs = options.broadcastTimeoutMs;
    this.#context.feedSwim({ type: 'updateMeta', token: request, timeoutMs });
  }

  /**
   * Called when the membership layer finishes a broadcast. Returns false if it wasn't a tag update.
   */
  announced(notice: Extract<SwimNotice, { type: 'broadcastFinished' }>): boolean {
    const { token: request, outcome } = notice;
    if (!this.#updates.delete(request)) return false;
    const error = outcome === 'timeout' ? 'timeout waiting for update broadcast' : undefined;
    this.#context.emit({ type: 'done', request, error });
    return true;
  }
}
