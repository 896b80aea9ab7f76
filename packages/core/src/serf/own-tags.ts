import type { SwimNotice } from '../swim/output.js';
import { changeTags, encodeTags, type TagChanges } from '../wire/tags.js';
import type { SerfContext } from './context.js';
import type { RequestId } from './input.js';
import { withMarker } from './marker.js';
import type { Tags } from './member.js';
import { tagsProblem } from './options-problem.js';

/** Holds this node's tags and announces changes to them (protocol/serf §5, §10.5). */
export class OwnTags {
  readonly #context: SerfContext;
  #tags: Tags;
  /** Updates that the membership layer is announcing. */
  readonly #updates = new Set<RequestId>();

  constructor(context: SerfContext) {
    this.#context = context;
    this.#tags = { ...context.options.tags };
  }

  get tags(): Tags {
    return this.#tags;
  }

  /** Encodes the tags as metadata for the membership layer. */
  meta(): Uint8Array {
    const { protocol, disableBursts, crashWatch } = this.#context.options;
    const meta = encodeTags(this.#tags, protocol);
    return disableBursts ? meta : withMarker(meta, { crashWatch });
  }

  update(request: RequestId, changes: TagChanges): void {
    const { options, emit } = this.#context;
    const tags = changeTags(this.#tags, changes);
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
