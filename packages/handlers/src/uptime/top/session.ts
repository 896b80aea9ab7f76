import { pause } from '@tserf/agent/experimental';
import type { Io, RpcClient } from '@tserf/command';
import { onStopSignal } from '@tserf/command/experimental';
import { choosePaint, openScreen, type ScreenSize } from '@tserf/command/terminal';
import { arrange, type SortKey, sortKeys } from './rows.js';
import { Sampler } from './sampler.js';
import { pageSize, renderTop, type TopState } from './screen-text.js';

export interface TopOptions {
  readonly intervalMs: number;
  readonly sort: SortKey;
  readonly filter: string;
}

const ctrlC = '\x03';
const escapeKey = '\x1b';
const erase = new Set(['\x7f', '\b']);

/**
 * Shows the cluster full-screen until a key or signal stops it. Rejects if the connection to the
 * agent is lost.
 */
export async function runTop(options: TopOptions, client: RpcClient, io: Io): Promise<void> {
  const end = new AbortController();
  const sampler = new Sampler(client, () => screen.redraw());
  let size: ScreenSize = { columns: 80, rows: 24 };
  let view = { sort: options.sort, filter: options.filter, isTyping: false, first: 0 };
  const paint = choosePaint(io);
  const screen = openScreen(io, (current) => {
    size = current;
    const { rows, isPluginMissing } = sampler;
    return renderTop({ ...view, rows, isPluginMissing }, size, paint);
  });
  const press = (key: string) => {
    if (key === ctrlC || (!view.isTyping && key === 'q')) end.abort();
    else view = pressed(view, key, arrange(sampler.rows, view.sort, view.filter).length, size);
    screen.redraw();
  };
  const ignoreKeys = io.onKey?.(press);
  const ignoreSignals = onStopSignal(io, () => end.abort());
  try {
    const ended = pause(Number.POSITIVE_INFINITY, end.signal);
    // Don't wait for a running query, which may take seconds.
    await Promise.race([ended, sampler.run(options.intervalMs, end.signal)]);
  } finally {
    end.abort();
    ignoreKeys?.();
    ignoreSignals();
    screen.close();
  }
}

type View = Pick<TopState, 'sort' | 'filter' | 'isTyping' | 'first'>;

/** Returns the view after a key press. `count` is the number of members that match the filter. */
export function pressed(view: View, key: string, count: number, size: ScreenSize): View {
  if (view.isTyping) return { ...view, ...typed(view.filter, key), first: 0 };
  if (key === '/') return { ...view, isTyping: true };
  if (key === escapeKey) return { ...view, filter: '', first: 0 };
  const sort = sortKeys.find((each) => each[0] === key.toLowerCase());
  if (sort !== undefined) return { ...view, sort, first: 0 };
  const page = pageSize(size);
  // Arrow up and down, page up and down.
  const step = { '\x1b[A': -1, '\x1b[B': 1, '\x1b[5~': -page, '\x1b[6~': page }[key];
  if (step === undefined) return view;
  return { ...view, first: Math.max(0, Math.min(view.first + step, count - page)) };
}

function typed(filter: string, key: string): Pick<View, 'filter' | 'isTyping'> {
  if (key === '\r' || key === '\n') return { filter, isTyping: false };
  if (key === escapeKey) return { filter: '', isTyping: false };
  if (erase.has(key)) return { filter: [...filter].slice(0, -1).join(''), isTyping: true };
  // Ignore other keys, such as arrows, which start with a control character.
  const isText = key >= ' ' && !key.startsWith(escapeKey);
  return { filter: isText ? filter + key : filter, isTyping: true };
}
