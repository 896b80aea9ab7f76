import { batch } from '@preact/signals';
import type { Change, State } from '../../api/schemas.js';
import { inNextTask } from '../browser/next-task.js';
import { token } from '../browser/token.js';
import { addEntries } from './history.js';
import { AgentError, stream } from './request.js';
import { connection, now, update } from './state.js';

export const retryMs = 2_000;
/** The agent sends something every five seconds. A frozen agent or a broken network closes no connection. */
const silenceLimitMs = 12_000;

let current = new AbortController();
let timer: number | undefined;
/** How far the agent's clock is ahead of the browser's. */
let aheadMs = 0;

/** Keeps the state current for as long as the page is visible. */
export function stayConnected(): void {
  token.subscribe(connect);
  document.addEventListener('visibilitychange', connect);
  setInterval(() => {
    now.value = Date.now() + aheadMs;
  }, 1_000);
}

/** Ends the current connection and opens a new one. */
export function connect(): void {
  disconnect();
  // A hidden tab would keep the agent busy, and use one of the six connections that a browser allows.
  if (document.hidden) connection.value = 'connecting';
  else void follow(current.signal);
}

function disconnect(): void {
  clearTimeout(timer);
  current.abort();
  current = new AbortController();
}

async function follow(signal: AbortSignal): Promise<void> {
  try {
    schedule(lose, silenceLimitMs);
    for await (const message of stream<State | Change>('changes', { signal })) {
      schedule(lose, silenceLimitMs);
      aheadMs = message.at - Date.now();
      // With 1,000 nodes, parsing and updating each take a part of a frame.
      await new Promise<void>(inNextTask);
      if (signal.aborted) return;
      batch(() => {
        update(message);
        if ('entries' in message && message.entries) addEntries(message.entries);
      });
    }
  } catch (error) {
    if (!signal.aborted && error instanceof AgentError && [401, 403].includes(error.status)) {
      disconnect();
      connection.value = 'needs token';
    }
  }
  if (!signal.aborted) lose();
}

function lose(): void {
  disconnect();
  connection.value = 'lost';
  schedule(connect, retryMs);
}

function schedule(step: () => void, delayMs: number): void {
  clearTimeout(timer);
  timer = setTimeout(step, delayMs);
}
