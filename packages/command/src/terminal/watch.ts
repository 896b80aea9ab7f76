import { pause } from '@tserf/core/internal';
import type { FormatContext } from '../definition/format.js';
import { formatJsonLine, type JsonValue } from '../output/json.js';
import { printLine } from '../output/output.js';
import { choosePaint, type Paint } from './paint.js';
import { openScreen, type ScreenSize } from './screen.js';

/** The shortest pause between two looks. */
const pauseMs = 1_000;

/** The status of something at one moment. */
interface Look<Status> {
  readonly status: Status;
  /** On any clock. */
  readonly atMs: number;
}

/** What a screen shows. */
export interface View<Status> {
  readonly look: Look<Status>;
  /** The look before. */
  readonly last: Look<Status> | undefined;
  /** Time of day. */
  readonly clock: string;
}

/** Something whose status can be watched. */
interface Watched<Status> {
  read(signal: AbortSignal): Promise<Status>;
  /** The lines of the screen. */
  render(view: View<Status>, size: ScreenSize, paint: Paint): readonly string[];
  text(status: Status): string;
  json(status: Status): JsonValue;
  /** What must change before the status is printed again. Default: anything that is printed. */
  keyOf?(status: Status): string;
}

/**
 * Shows a status until `signal` ends it. Text on a terminal takes the whole screen, where the key q and Ctrl-C end it, too. Otherwise, the
 * status is printed whenever it has changed.
 */
export async function watch<Status>(
  { flags, io }: FormatContext,
  signal: AbortSignal,
  { read, render, text, json, keyOf }: Watched<Status>,
): Promise<void> {
  const isText = flags.format === 'text';
  if (!isText || io.stdout.isTTY !== true) {
    let printed: string | undefined;
    return repeat(read, signal, ({ look: { status } }) => {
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
  let last: Look<Status> | undefined;
  try {
    while (!signal.aborted) {
      const startedMs = performance.now();
      const look = { status: await read(signal), atMs: performance.now() };
      show({ look, last, clock: new Date().toTimeString().slice(0, 8) });
      last = look;
      // Each look asks all agents. In a large cluster, that must not keep the machine busy all the time.
      await pause(Math.max(pauseMs, look.atMs - startedMs), signal);
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}
