/**
 * Each state has a shape as well as a color, and only outages are red. The paths fit a 12×12 box,
 * and the colors name CSS variables.
 */
export const marks = {
  up: { color: 'up-fill', path: 'M6 1.6a4.4 4.4 0 1 0 0 8.8 4.4 4.4 0 1 0 0-8.8z' },
  outage: {
    color: 'failed-fill',
    path: 'M3.5 0h5L12 3.5v5L8.5 12h-5L0 8.5v-5zM2.4 4.9v2.2h7.2V4.9z',
  },
  stopped: { color: 'problem-fill', path: 'M1.2 1.2h9.6v9.6H1.2zM3 3v6h6V3z' },
  paused: { color: 'updating-fill', path: 'M1.8 1.2h3v9.6h-3zM7.2 1.2h3v9.6h-3z' },
  failed: {
    color: 'problem-fill',
    path: 'M2.5.9 6 4.4 9.5.9l1.6 1.6L7.6 6l3.5 3.5-1.6 1.6L6 7.6l-3.5 3.5L.9 9.5 4.4 6 .9 2.5z',
  },
  problem: { color: 'problem-fill', path: 'M6 .6 11.8 11H.2z' },
  updating: {
    color: 'updating-fill',
    path: 'M6 .8a5.2 5.2 0 1 0 0 10.4A5.2 5.2 0 1 0 6 .8zM6 2.4v7.2a3.6 3.6 0 0 1 0-7.2z',
  },
  hollow: {
    color: 'border',
    path: 'M6 1.2a4.8 4.8 0 1 0 0 9.6 4.8 4.8 0 1 0 0-9.6zM6 2.8a3.2 3.2 0 1 1 0 6.4 3.2 3.2 0 1 1 0-6.4z',
  },
  notice: {
    color: 'updating-fill',
    path: 'M6 .4a5.6 5.6 0 1 0 0 11.2A5.6 5.6 0 1 0 6 .4zM5.2 2.6h1.6v1.6H5.2zM5.2 5.2h1.6v4.2H5.2z',
  },
  confirmed: { color: 'updating-fill', path: 'M6 1.6a4.4 4.4 0 1 0 0 8.8 4.4 4.4 0 1 0 0-8.8z' },
  done: { color: 'up-fill', path: 'M.9 6.3 2.4 4.8l2.4 2.4 5-5.2 1.5 1.5-6.5 6.7z' },
  event: { color: 'border', path: 'M6 .4 11.6 6 6 11.6.4 6z' },
  plugin: { color: 'border', path: 'M2 2h8v8H2z' },
  query: { color: 'border', path: 'M6 .4 11.6 6 6 11.6.4 6zM6 3 3 6l3 3 3-3z' },
};

export type MarkName = keyof typeof marks;

const byUrgency: readonly MarkName[] = [
  'up',
  'paused',
  'updating',
  'problem',
  'stopped',
  'failed',
  'outage',
];

/** Higher values should be shown first. */
export const urgency = (mark: MarkName) => byUrgency.indexOf(mark);

export const urgentFirst = (a: { mark: MarkName }, b: { mark: MarkName }) =>
  urgency(b.mark) - urgency(a.mark);
