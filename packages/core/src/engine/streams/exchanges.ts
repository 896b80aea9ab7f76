import { setImmediate as nextTurn } from 'node:timers/promises';
import { ConnectionError } from '../../net/connection.js';
import type { TransportInput } from '../../serf/input.js';
import type { ExchangeId } from '../../swim/input.js';
import type { NodeMetrics } from '../../swim/node-metrics.js';
import { DecodeError } from '../../wire/decode-error.js';
import type { Endpoint } from '../../wire/endpoint.js';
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
  /** The address at which other members reach this node. */
  readonly own: () => Endpoint;
  /** The maximum duration of one exchange on a stream. */
  readonly streamTimeoutMs: number;
  readonly seal: PacketSeal;
}

export interface StreamParts {
  readonly world: Pick<World, 'nowMs' | 'at' | 'dial'>;
  readonly log: Log;
  readonly metrics: NodeMetrics;
  readonly keyWatch: KeyWatch | undefined;
  /** Passes an input to the core and executes all resulting outputs before returning. */
  readonly feed: (input: TransportInput) => void;
  /** Runs a task that nobody waits for. A rejection is a bug, and stops the engine. */
  readonly runInBackground: (task: Promise<void>) => void;
}

/** A failed push/pull. The message is appended to `failed to join …: `. */
export class ExchangeError extends Error {
  override readonly name = 'ExchangeError';
}

/** The peer has another key or label, as far as its behavior shows. */
export class ForeignPeerError extends ExchangeError {}

/** Whether the peer or the network caused the error. Any other error is a bug. */
export function isStreamFailure(
  error: unknown,
): error is ConnectionError | ExchangeError | DecodeError {
  return (
    error instanceof ConnectionError ||
    error instanceof ExchangeError ||
    error instanceof DecodeError
  );
}

/** The core's outputs for one exchange. */
export interface Exchange {
  state: OwnPushPullState | undefined;
  refusal: string | undefined;
  /**
   * Resolves once the peer's state has been merged or rejected, which takes a while for a large
   * state.
   */
  readonly merged: Promise<void>;
}

interface OpenExchange extends Exchange {
  readonly finish: () => void;
}

/** Tracks the push/pulls in progress and routes the core's outputs to their streams. */
export class Exchanges {
  readonly #feed: (input: TransportInput) => void;
  readonly #open = new Map<ExchangeId, OpenExchange>();
  #last: ExchangeId = 0;

  /** `feed` must execute all of the core's outputs before it returns. */
  constructor(feed: (input: TransportInput) => void) {
    this.#feed = feed;
  }

  /**
   * Stores the local state to send, as the request on an outbound stream or the response on an
   * inbound one.
   */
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

  /** Passes an input for an exchange to the core and returns the outputs. */
  feed(id: ExchangeId, input: TransportInput): Exchange {
    this.#feed(input);
    const exchange = this.#open.get(id);
    if (exchange === undefined)
      throw new Error(`exchange ${id} was closed while handling an input`);
    return exchange;
  }
}

/**
 * For a state with up to this many nodes, encoding, decoding and merging each take less than a
 * millisecond.
 */
const smallState = 500;

/** Yields to the event loop if the state is large, so that packets and timers aren't delayed. */
export async function yieldIfLarge({ nodes }: Pick<PushPullState, 'nodes'>): Promise<void> {
  if (nodes.length > smallState) await nextTurn();
}

async function runYielding<T>(steps: Steps<T>): Promise<T> {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    await nextTurn();
  }
}

/**
 * Larger messages are sent uncompressed, which every receiver accepts. Compressing a list of ten
 * thousand members would block probes for 100 ms.
 */
export const compressedLimitBytes = 128 * 1024;

/**
 * Encodes and seals a state, yielding to the event loop if it is large. Rejects with an
 * ExchangeError if it exceeds Serf's size limit.
 */
export async function sealState(
  state: OwnPushPullState,
  seal: PacketSeal,
  direction: 'dialed' | 'accepted',
): Promise<Uint8Array> {
  try {
    const userState = await runYielding(state.userState);
    const message = await runYielding(encodePushPullInSteps({ ...state, userState }));
    await yieldIfLarge(state);
    const isLarge = message.length > compressedLimitBytes;
    return sealStream(message, isLarge ? { ...seal, compression: false } : seal, direction);
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    throw new ExchangeError(`this node's state cannot be sent: ${cause.message}`, { cause });
  }
}
