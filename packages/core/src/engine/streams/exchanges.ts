import { setImmediate as nextTurn } from 'node:timers/promises';
import { ConnectionError } from '../../net/connection.js';
import type { TransportInput } from '../../serf/input.js';
import type { ExchangeId } from '../../swim/input.js';
import type { NodeMetrics } from '../../swim/node-metrics.js';
import { DecodeError } from '../../wire/decode-error.js';
import type { OwnPushPullState, PushPullState } from '../../wire/messages.js';
import type { PacketSeal } from '../../wire/packet.js';
import { encodePushPullInSteps } from '../../wire/push-pull.js';
import type { Steps } from '../../wire/steps.js';
import { sealStream } from '../../wire/stream.js';
import type { KeyWatch } from '../key-watch.js';
import type { Log } from '../log.js';
import type { World } from '../world.js';

export interface StreamOptions {
  readonly node: string;
  /** The longest duration of a stream. */
  readonly streamTimeoutMs: number;
  readonly seal: PacketSeal;
}

export interface StreamParts {
  readonly world: Pick<World, 'nowMs' | 'dial'>;
  readonly log: Log;
  readonly metrics: NodeMetrics;
  readonly keyWatch: KeyWatch | undefined;
  /** Passes an input to the core. All its outputs have been carried out when this returns. */
  readonly feed: (input: TransportInput) => void;
}

/** A failed exchange of states. The message follows `failed to join …: `. */
export class ExchangeError extends Error {
  override readonly name = 'ExchangeError';
}

/** Whether the other side or the network caused the error. Any other error is a bug. */
export function isStreamFailure(
  error: unknown,
): error is ConnectionError | ExchangeError | DecodeError {
  return (
    error instanceof ConnectionError ||
    error instanceof ExchangeError ||
    error instanceof DecodeError
  );
}

/** The outputs of the core about one exchange. */
export interface Exchange {
  state: OwnPushPullState | undefined;
  refusal: string | undefined;
  /** Resolves when the state of the other side was merged or refused, which takes a while if it is large. */
  readonly merged: Promise<void>;
}

interface OpenExchange extends Exchange {
  readonly finish: () => void;
}

/** The running push/pulls: connects outputs of the core with their streams. */
export class Exchanges {
  readonly #feed: (input: TransportInput) => void;
  readonly #open = new Map<ExchangeId, OpenExchange>();
  #last: ExchangeId = 0;

  /** All outputs of the core must have been carried out when `feed` returns. */
  constructor(feed: (input: TransportInput) => void) {
    this.#feed = feed;
  }

  /** Our state for an exchange: the request on a dialled stream, the answer on an accepted one. */
  stateFor(id: ExchangeId, state: OwnPushPullState): void {
    const exchange = this.#open.get(id);
    if (exchange !== undefined) exchange.state = state;
  }

  merged(id: ExchangeId, refusal: string | undefined): void {
    const exchange = this.#open.get(id);
    if (exchange === undefined) return;
    exchange.refusal = refusal;
    exchange.finish();
  }

  open(): ExchangeId {
    this.#last += 1;
    let finish = () => {};
    const merged = new Promise<void>((resolve) => {
      finish = resolve;
    });
    this.#open.set(this.#last, { state: undefined, refusal: undefined, merged, finish });
    return this.#last;
  }

  close(id: ExchangeId): void {
    this.#open.delete(id);
  }

  /** Passes an input about an exchange to the core and returns its outputs. */
  feed(id: ExchangeId, input: TransportInput): Exchange {
    this.#feed(input);
    const exchange = this.#open.get(id);
    if (exchange === undefined) throw new Error(`exchange ${id} ended while it was fed`);
    return exchange;
  }
}

/** Encoding, decoding and merging the states of smaller clusters takes less than a millisecond each. */
const smallState = 500;

/** Lets packets and timers be handled before further work with a large state. */
export async function pauseFor({ nodes }: Pick<PushPullState, 'nodes'>): Promise<void> {
  if (nodes.length > smallState) await nextTurn();
}

async function withPauses<T>(steps: Steps<T>): Promise<T> {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    await nextTurn();
  }
}

/**
 * Larger messages are not compressed: compressing a list of ten thousand members would block probes for a tenth of a second.
 * Every receiver accepts uncompressed messages.
 */
export const compressedLimitBytes = 128 * 1024;

/** Encodes and seals a state, a large one with pauses. Rejects with an ExchangeError when Serf would refuse its size. */
export async function sealState(
  state: OwnPushPullState,
  seal: PacketSeal,
  direction: 'dialled' | 'accepted',
): Promise<Uint8Array> {
  try {
    const userState = await withPauses(state.userState);
    const message = await withPauses(encodePushPullInSteps({ ...state, userState }));
    await pauseFor(state);
    const isLarge = message.length > compressedLimitBytes;
    return sealStream(message, isLarge ? { ...seal, compression: false } : seal, direction);
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    throw new ExchangeError(`this node's state cannot be sent: ${cause.message}`, { cause });
  }
}
