import { batch } from '@preact/signals';
import type { Change, State, Status } from '../../api/schemas.js';
import { inNextTask } from '../browser/next-task.js';
import { token } from '../browser/token.js';
import { addEntries } from './history.js';
import { AgentError, request, stream } from './request.js';
import { connection, headline, now, update } from './state.js';

export const retryMs = 2_000;
/**
 * The agent sends a heartbeat at least every five seconds. A frozen agent or a network failure
 * doesn't close the connection, so we need a timeout.
 */
const silenceLimitMs = 12_000;
/** How often a hidden tab polls the headline for its title and icon. */
const backgroundMs = 20_000;

let current = new AbortController();
let timer: number | undefined;
/** How far the agent's clock is ahead of the browser's. */
let clockOffsetMs = 0;

/**
 * Keeps the state up to date while the page is visible, and only the headline while it is hidden.
 */
export function stayConnected(): void {
  token.subscribe(connect);
  document.addEventListener('visibilitychange', connect);
  setInterval(() => {
    now.value = Date.now() + clockOffsetMs;
  }, 1_000);
}

/** Closes the current connection and opens a new one. */
export function connect(): void {
  disconnect();
  // Streaming in a hidden tab would keep the agent busy and use up one of the browser's six
  // connections per host.
  if (document.hidden) void pollHeadline(current.signal);
  else void follow(current.signal);
}

async function pollHeadline(signal: AbortSignal): Promise<void> {
  try {
    const limited = AbortSignal.any([signal, AbortSignal.timeout(silenceLimitMs)]);
    headline.value = (await request<Status>('status', { signal: limited })).headline;
    if (!signal.aborted) connection.value = 'connecting';
  } catch (error) {
    if (!signal.aborted) connection.value = isAuthError(error) ? 'needs token' : 'lost';
  }
  if (!signal.aborted && connection.value !== 'needs token') schedule(connect, backgroundMs);
}

const isAuthError = (error: unknown) =>
  error instanceof AgentError && [401, 403].includes(error.status);

function disconnect(): void {
  clearTimeout(timer);
  current.abort();
  current = new AbortController();
}

async function follow(signal: AbortSignal): Promise<void> {
  try {
    schedule(onConnectionLost, silenceLimitMs);
    for await (const message of stream<State | Change>('changes', { signal })) {
      schedule(onConnectionLost, silenceLimitMs);
      clockOffsetMs = message.at - Date.now();
      // With 1,000 nodes, parsing and updating each take much of a frame, so run them in separate
      // tasks.
      await new Promise<void>(inNextTask);
      if (signal.aborted) return;
      batch(() => {
        update(message);
        if ('entries' in message && message.entries) addEntries(message.entries);
      });
    }
  } catch (error) {
    if (!signal.aborted && isAuthError(error)) {
      disconnect();
      connection.value = 'needs token';
    }
  }
  if (!signal.aborted) onConnectionLost();
}

function onConnectionLost(): void {
  disconnect();
  connection.value = 'lost';
  schedule(connect, retryMs);
}

function schedule(step: () => void, delayMs: number): void {
  clearTimeout(timer);
  timer = setTimeout(step, delayMs);
}
