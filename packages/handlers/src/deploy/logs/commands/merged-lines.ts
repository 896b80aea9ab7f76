import { after, byCodePoint, readJson, type Timer } from '@tserf/agent/experimental';
import { printLine, showText, showValue } from '@tserf/command';
import { type FormatContext, formatJsonLine, isoTime } from '@tserf/command/experimental';
import type { SessionOutput } from '../../../shared/sessions/follow.js';
import { type LogRecord, type LogsTerms, lineLimit, recordSchema } from '../protocol.js';

/**
 * When following, how long a line is held back in case earlier lines are still arriving from other
 * nodes. The poll interval is at most half of this.
 */
const holdMs = 1_000;

/** When following, buffered lines are flushed immediately once there are more than this many. */
const waitingLimit = 50_000;

/** Stop polling nodes while this many characters are waiting for the reader, such as a pager. */
const unwrittenLimit = 256 * 1_024;

/** JSON escaping can turn one character into six. */
const recordLimit = 7 * lineLimit;

interface Line {
  readonly node: string;
  readonly record: LogRecord;
  /** The sort key. It never decreases within a node, so that the node's lines stay in order. */
  readonly sortMs: number;
  /** When the line arrived, on the monotonic clock. */
  readonly arrivedMs: number;
}

interface NodeState {
  /** An incomplete record, waiting for its remainder. */
  rest: string;
  sortMs: number;
  count: number;
}

type LogsContext = FormatContext & { readonly flags: { readonly timestamps?: boolean } };

/** Merges log lines from many nodes and prints them in timestamp order. */
export class MergedLines implements SessionOutput {
  hasDroppedLines = false;
  readonly #context: LogsContext;
  readonly #terms: LogsTerms;
  readonly #running: Map<string, NodeState>;
  readonly #labelWidth: number;
  /** The length of the longest process name so far. */
  #processWidth = 0;
  #waiting: Line[] = [];
  #timer: Timer | undefined;

  constructor(context: LogsContext, nodes: readonly string[], terms: LogsTerms) {
    this.#context = context;
    this.#terms = terms;
    this.#running = new Map(nodes.map((node) => [node, { rest: '', sortMs: 0, count: 0 }]));
    this.#labelWidth = Math.max(...nodes.map((node) => showValue(node).length));
  }

  get isBlocked(): boolean {
    return (this.#context.io.stdout.writableLength ?? 0) > unwrittenLimit;
  }

  add(node: string, text: string): void {
    const state = this.#running.get(node);
    if (state === undefined) return;
    const lines = (state.rest + text).split('\n');
    state.rest = lines.pop()?.slice(0, recordLimit) ?? '';
    for (const line of lines) {
      state.count += 1;
      if (!this.#terms.follows && state.count > this.#terms.lines) break;
      const record = readJson(recordSchema, line) ?? { dropped: 1 };
      if ('text' in record) {
        state.sortMs = Math.max(state.sortMs, record.atMs ?? 0);
        this.#processWidth = Math.max(this.#processWidth, record.process?.length ?? 0);
      }
      this.#waiting.push({ node, record, sortMs: state.sortMs, arrivedMs: performance.now() });
    }
    if (!this.#terms.follows) return;
    if (this.#waiting.length > waitingLimit) this.#flush(Number.POSITIVE_INFINITY);
    else this.#schedule();
  }

  /** Flushes everything once the last node has finished. */
  end(node: string): void {
    this.#running.delete(node);
    if (this.#running.size === 0) this.#flush(Number.POSITIVE_INFINITY);
  }

  #schedule(): void {
    if (this.#waiting.length > 0)
      this.#timer ??= after(holdMs / 4, () => this.#flush(performance.now() - holdMs));
  }

  /** Prints the lines that arrived by this time, and all lines that sort before them. */
  #flush(arrivedByMs: number): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#waiting.sort(
      (one, other) => one.sortMs - other.sortMs || byCodePoint(one.node, other.node),
    );
    const last = this.#waiting.findLastIndex(({ arrivedMs }) => arrivedMs <= arrivedByMs);
    for (const line of this.#waiting.splice(0, last + 1)) this.#print(line);
    this.#schedule();
  }

  #print({ node, record }: Line): void {
    const { flags, io } = this.#context;
    if ('dropped' in record) {
      this.hasDroppedLines = true;
      printLine(io.stderr, `${showValue(node)}: ${record.dropped} lines were dropped`);
      return;
    }
    const time = isoTime(record.atMs);
    if (flags.format === 'json') {
      const { process = null, text } = record;
      printLine(io.stdout, formatJsonLine({ node, process, time: time ?? null, text }));
      return;
    }
    // Label every line, so that one node cannot impersonate another.
    const process =
      this.#processWidth > 0 ? ` ${(record.process ?? '').padEnd(this.#processWidth)}` : '';
    const name = showValue(node).padEnd(this.#labelWidth) + process;
    const label = flags.timestamps ? `${name} ${time ?? '-'}` : name;
    for (const text of record.text.replace(/\r$/, '').split(/\r?\n/))
      printLine(io.stdout, `${label} | ${showText(text)}`);
  }
}
