import { type Supervise, Supervisor } from '../../src/system/supervisor.js';

/** Supervises the loops of a test's host. A loop that throws fails the test run. */
export const supervise: Supervise = new Supervisor({
  signal: new AbortController().signal,
  logError(line) {
    throw new Error(line);
  },
  report() {},
}).supervise;
