import { pause } from '@tserf/core/internal';
import type { FormatContext } from '../definition/format.js';
import { formatJsonLine, type JsonValue } from '../output/json.js';
import { printLine } from '../output/output.js';
import { choosePaint, type Paint } from './paint.js';
import { openScreen, type ScreenSize } from './screen.js';

/** Minimum delay between polls. */
const minPollDelayMs = 1_000;

/** A status at a point in time. */
interface Sample<Status> {
  readonly status: Status;
  /** A monotonic timestamp, only meaningful relative to other samples. */
  readonly atMs: number;
}

/** The input for rendering one frame. */
export interface View<Status> {
  readonly sample: Sample<Status>;
  /** The previous sample. */
  readonly last: Sample<Status> | undefined;
  /** The time of day, as `HH:MM:SS`. */
  readonly clock: string;
}

/** Describes how to poll and display a status. */
interface Watched<Status> {
  read(signal: AbortSignal): Promise<Status>;
  /** Returns the lines of the full-screen view. */
  render(view: View<Status>, size: ScreenSize, paint: Paint): readonly string[];
  text(status: Status): string;
  json(status: Status): JsonValue;
  /**
   * The status is printed again only when this key changes. Defaults to the printed output itself.
   */
  keyOf?(status: Status): string;
}

/**
 * Polls and displays a status until `signal` is aborted. On a terminal, text output is full-screen,
 * and q or Ctrl-C also quits. Otherwise, the status is printed whenever it changes.
 */
export async function watch<Status>(
  { flags, io }: FormatContext,
  signal: AbortSignal,
  { read, render, text, json, keyOf }: Watched<Status>,
): Promise<void> {
  const isText = flags.format === 'text';
  if (!isText || io.stdout.isTTY !== true) {
    let printed: string | undefined;
    return repeat(read, signal, ({ sample: { status } }) => {
      const line = isText ? `${text(status)}\n` : formatJsonLine(json(status));
      const key = keyOf?.(status) ?? line;
      if (key !== printed) printLine(io.stdout, line);
      printed = key;
    });
  }
  const end = new AbortController();
  let view: View<Status> | undefined;
  const screen = openScreen(io, (size) => view && render(view, size, choosePaint(io)));
  const ignoreKeys = io.onKey?.((key) => {
    if (key === 'q' || key === '\x03') end.abort();
  });
  try {
    await repeat(read, AbortSignal.any([signal, end.signal]), (next) => {
      view = next;
      screen.redraw();
    });
  } finally {
    ignoreKeys?.();
    screen.close();
  }
}

async function repeat<Status>(
  read: Watched<Status>['read'],
  signal: AbortSignal,
  show: (view: View<Status>) => void,
): Promise<void> {
  let last: Sample<Status> | undefined;
  try {
    while (!signal.aborted) {
      const startedMs = performance.now();
      const sample = { status: await read(signal), atMs: performance.now() };
      show({ sample, last, clock: new Date().toTimeString().slice(0, 8) });
      last = sample;
      // Each poll queries all agents, so wait at least as long as the last poll took. This limits
      // the load in a large cluster.
      await pause(Math.max(minPollDelayMs, sample.atMs - startedMs), signal);
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}
