import type { SwimHooks } from '../swim/hooks.js';
import type { SwimInput } from '../swim/input.js';
import type { SwimNotice, SwimOutput } from '../swim/output.js';
import type { Random } from '../swim/random.js';
import { Swim } from '../swim/swim.js';
import type { SerfOptions } from './options.js';
import type { SerfOutput } from './output.js';
import type { SerfTimer } from './timer.js';

/** The lifecycle state of a node (protocol/serf §10). Shutdown is handled by the shell. */
export type NodeState = 'alive' | 'leaving' | 'left';

/** Maximum number of invalid messages reported per interval. The rest are only counted. */
const reportsPerInterval = 10;
const reportIntervalMs = 1_000;

export interface SerfListeners {
  /** Handles a notice from the membership layer. */
  readonly notice: (notice: SwimNotice) => void;
  /** Called for every output before it is returned. */
  readonly observe: (output: SerfOutput) => void;
}

/**
 * State shared by the components of the Serf layer: options, randomness, the membership layer, and
 * the time and outputs of the current input. It contains no protocol logic.
 */
export class SerfContext {
  readonly options: SerfOptions;
  /** This node's name. */
  readonly self: string;
  readonly random: Random;
  readonly swim: Swim;
  state: NodeState = 'alive';
  /** The time of the current input. */
  nowMs = 0;
  readonly #listeners: SerfListeners;
  #outputs: SerfOutput[] = [];
  #badMessages = 0;
  /** When the most recent invalid messages were reported, oldest first. */
  #reportedMs: readonly number[] = [];

  constructor(options: SerfOptions, random: Random, hooks: SwimHooks, listeners: SerfListeners) {
    this.options = options;
    this.self = options.swim.name;
    this.random = random;
    this.swim = new Swim(options.swim, hooks, random);
    this.#listeners = listeners;
  }

  /** Number of messages that were malformed, implausible or of an unknown type. */
  get badMessages(): number {
    return this.#badMessages;
  }

  readonly emit = (output: SerfOutput): void => {
    this.#listeners.observe(output);
    this.#outputs.push(output);
  };

  takeOutputs(): SerfOutput[] {
    const outputs = this.#outputs;
    this.#outputs = [];
    return outputs;
  }

  schedule(timer: SerfTimer, delayMs: number): void {
    this.emit({ type: 'schedule', timer, atMs: this.nowMs + delayMs });
  }

  /** Counts an invalid message and reports why it was dropped. */
  refuse(detail: string): void {
    this.#badMessages += 1;
    const earlierMs = this.#reportedMs.at(-reportsPerInterval);
    if (earlierMs !== undefined && this.nowMs - earlierMs < reportIntervalMs) return;
    this.#reportedMs = [...this.#reportedMs, this.nowMs].slice(-reportsPerInterval);
    this.emit({ type: 'report', code: 'badMessage', detail });
  }

  /**
   * Feeds an input to the membership layer. Each resulting notice is replaced by the outputs that
   * it causes.
   */
  feedSwim(input: SwimInput): void {
    for (const output of this.swim.handle(input, this.nowMs)) this.#dispatch(output);
  }

  #dispatch(output: SwimOutput): void {
    switch (output.type) {
      case 'schedule': {
        const { timer, atMs } = output;
        this.emit({ type: 'schedule', timer: { type: 'swim', timer }, atMs });
        break;
      }
      case 'packet':
      case 'streamProbe':
      case 'pushPull':
      case 'pushPullSend':
      case 'pushPullMerged':
      case 'report':
        this.emit(output);
        break;
      default:
        this.#listeners.notice(output);
    }
  }
}
