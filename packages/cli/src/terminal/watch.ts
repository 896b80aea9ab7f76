import { pause } from '@tserf/core/internal';
import type { Io } from '../io.js';
import { printLine } from '../output.js';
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

type Read<Status> = (signal: AbortSignal) => Promise<Status>;

/** Shows a status on the whole terminal until the key q, Ctrl-C or `signal` ends it. `render` returns the lines of the screen. */
export async function watchOnScreen<Status>(
  io: Io,
  read: Read<Status>,
  signal: AbortSignal,
  render: (view: View<Status>, size: ScreenSize, paint: Paint) => readonly string[],
): Promise<void> {
  const end = new AbortController();
  const paint = choosePaint(io);
  let lines = (_size: ScreenSize): readonly string[] | undefined => undefined;
  const screen = openScreen(io, (size) => lines(size));
  const ignoreKeys = io.onKey?.((key) => {
    if (key === 'q' || key === '\x03') end.abort();
  });
  try {
    await repeat(read, AbortSignal.any([signal, end.signal]), (look, last) => {
      const clock = new Date().toTimeString().slice(0, 8);
      lines = (size) => render({ look, last, clock }, size, paint);
      screen.redraw();
    });
  } finally {
    ignoreKeys?.();
    screen.close();
  }
}

/** Prints a status whenever `keyOf` it has changed, until `signal` ends it. */
export async function watchInLines<Status>(
  io: Io,
  read: Read<Status>,
  signal: AbortSignal,
  format: (status: Status) => string,
  keyOf: (status: Status) => string = format,
): Promise<void> {
  let printed: string | undefined;
  await repeat(read, signal, ({ status }) => {
    const key = keyOf(status);
    if (key !== printed) printLine(io.stdout, format(status));
    printed = key;
  });
}

async function repeat<Status>(
  read: Read<Status>,
  signal: AbortSignal,
  show: (look: Look<Status>, last: Look<Status> | undefined) => void,
): Promise<void> {
  let last: Look<Status> | undefined;
  try {
    while (!signal.aborted) {
      const startedMs = performance.now();
      const look = { status: await read(signal), atMs: performance.now() };
      show(look, last);
      last = look;
      // Each look asks all agents. In a large cluster, that must not keep the machine busy all the time.
      await pause(Math.max(pauseMs, look.atMs - startedMs), signal);
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}
