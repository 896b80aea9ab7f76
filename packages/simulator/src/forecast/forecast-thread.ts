import { parentPort, workerData } from 'node:worker_threads';
import { type Forecast, forecast, type Phase, type Plan } from './forecast.js';

/** Messages from the worker thread: the start of each phase, and then the result. */
export type ThreadMessage =
  | { readonly type: 'phaseStarted'; readonly phase: Phase }
  | { readonly type: 'done'; readonly result: Forecast };

const post = (message: ThreadMessage) => parentPort?.postMessage(message);
const result = forecast(workerData as Plan, (phase) => post({ type: 'phaseStarted', phase }));
post({ type: 'done', result });
