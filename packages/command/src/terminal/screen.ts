import type { Io } from '../output/io.js';

/** The terminal's size in cells. */
export interface ScreenSize {
  readonly columns: number;
  readonly rows: number;
}

/** A full-screen view that occupies the terminal until it is closed. */
export interface Screen {
  redraw(): void;
  /** Restores the terminal. Idempotent. */
  close(): void;
}

const SCREEN_ON = '\x1b[?1049h\x1b[?25l';
const SCREEN_OFF = '\x1b[?25h\x1b[?1049l';
const HOME = '\x1b[H';
const CLEAR_REST_OF_LINE = '\x1b[K';
const CLEAR_BELOW = '\x1b[J';

/** For terminals that do not report their size. */
const DEFAULT_SIZE = { columns: 80, rows: 24 };

/**
 * Switches to the terminal's alternate screen. `render` returns the lines to show, or undefined if
 * there is nothing to show yet. It is called by `redraw` and whenever the terminal is resized.
 */
export function openScreen(
  io: Io,
  render: (size: ScreenSize) => readonly string[] | undefined,
): Screen {
  const { stdout } = io;
  let isOpen = true;
  const redraw = () => {
    if (!isOpen) return;
    // Some terminals report a size of 0.
    const columns = stdout.columns || DEFAULT_SIZE.columns;
    const rows = stdout.rows || DEFAULT_SIZE.rows;
    const lines = render({ columns, rows });
    if (lines === undefined) return;
    // Use a single write so that the screen does not flicker.
    stdout.write(
      `${HOME}${lines.map((line) => line + CLEAR_REST_OF_LINE).join('\r\n')}${CLEAR_BELOW}`,
    );
  };
  const ignoreResize = io.onSignal('SIGWINCH', redraw);
  stdout.write(SCREEN_ON);
  return {
    redraw,
    close() {
      if (!isOpen) return;
      isOpen = false;
      ignoreResize();
      stdout.write(SCREEN_OFF);
    },
  };
}
