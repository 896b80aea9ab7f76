import { after, type Timer } from '@tserf/agent/experimental';
import { printLine, showText, showValue } from '@tserf/command';
import { type FormatContext, formatJsonLine, groupNodes } from '@tserf/command/experimental';
import type { SessionOutput } from '../../shared/sessions/follow.js';
import type { Stream } from '../../shared/sessions/session.js';

/** How long lines are held back, so that identical ones from other nodes can be merged. */
const waitMs = 1_000;

/**
 * A node's output is flushed once this many characters are buffered, even in the middle of a line.
 */
const waitingLimit = 256 * 1_024;

/**
 * If the list of node names is longer than this, it is printed once as a heading instead of on
 * every line.
 */
const labelLimit = 40;

/**
 * Prints output from many nodes as it arrives, merging identical output that arrives at about the
 * same time.
 */
export class MergedOutput implements SessionOutput {
  readonly #context: FormatContext;
  readonly #running: Set<string>;
  readonly #waiting = new Map<string, string>();
  readonly #stream: Stream | undefined;
  #timer: Timer | undefined;

  /** @param stream Undefined for both together. */
  constructor(context: FormatContext, nodes: readonly string[], stream?: Stream) {
    this.#stream = stream;
    this.#context = context;
    this.#running = new Set(nodes);
  }

  get isBlocked(): boolean {
    return (this.#context.io.stdout.writableLength ?? 0) > waitingLimit;
  }

  add(node: string, text: string): void {
    if (text === '') return;
    const waiting = (this.#waiting.get(node) ?? '') + text;
    this.#waiting.set(node, waiting);
    const isEverywhere = [...this.#running, ...this.#waiting.keys()].every(
      (each) => this.#waiting.get(each) === waiting,
    );
    this.#schedule(isEverywhere || waiting.length > waitingLimit);
  }

  /** Flushes everything once the last node has finished. */
  end(node: string): void {
    this.#running.delete(node);
    if (this.#waiting.size > 0) this.#schedule(this.#running.size === 0);
  }

  #schedule(isDue: boolean): void {
    if (isDue) this.#flush();
    else this.#timer ??= after(waitMs, () => this.#flush());
  }

  #flush(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    const due = new Map<string, string>();
    for (const [node, text] of this.#waiting) {
      const linesEnd = text.lastIndexOf('\n') + 1;
      const mayContinue = this.#running.has(node) && text.length - linesEnd <= waitingLimit;
      const end = mayContinue ? linesEnd : text.length;
      if (end > 0) due.set(node, text.slice(0, end));
      if (end < text.length) this.#waiting.set(node, text.slice(end));
      else this.#waiting.delete(node);
    }
    const { flags, io } = this.#context;
    for (const { nodes, value: output } of groupNodes(due))
      printLine(
        io.stdout,
        flags.format === 'json'
          ? formatJsonLine({ nodes, output, ...fieldsOf(output, this.#stream) })
          : textOf(nodes, output),
      );
  }
}

/** Merges each stream by itself. */
export function mergedStreams(context: FormatContext, nodes: readonly string[]): SessionOutput {
  const both = new MergedOutput(context, nodes);
  const apart = {
    stdout: new MergedOutput(context, nodes, 'stdout'),
    stderr: new MergedOutput(context, nodes, 'stderr'),
  };
  return {
    get isBlocked() {
      return both.isBlocked;
    },
    add: (node, text, stream) => (stream === undefined ? both : apart[stream]).add(node, text),
    end(node) {
      for (const output of [both, apart.stdout, apart.stderr]) output.end(node);
    },
  };
}

function fieldsOf(output: string, stream: Stream | undefined) {
  if (stream === undefined) return { stdout: null, stderr: null };
  return { stdout: '', stderr: '', [stream]: output };
}

/** Formats output with a label on every line, so that one node cannot impersonate another. */
function textOf(nodes: readonly string[], output: string): string {
  const names = showValue(nodes.join(', '));
  const isShort = nodes.length === 1 || names.length <= labelLimit;
  const label = isShort ? names : `${nodes.length} nodes`;
  const lines = output.replace(/\r?\n$/, '').split(/\r?\n/);
  const text = lines.map((line) => `${label} | ${showText(line)}`).join('\n');
  return isShort ? text : `${label}: ${names}\n${text}`;
}
