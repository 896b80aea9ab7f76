import { signal } from '@preact/signals';
import type { Run, SendRequest } from '../../api/schemas.js';
import { errorText, stream } from './request.js';

/**
 * Sends messages to nodes and tracks the latest one, also while another view is shown. Its `run` is
 * updated as acks and responses arrive.
 */
export function createSender() {
  const latest = signal<{ run?: Run | undefined; failure?: string }>({});
  let following = new AbortController();

  function forget(): void {
    following.abort();
    following = new AbortController();
    latest.value = {};
  }

  async function follow(kind: Run['kind'], body: object, signal: AbortSignal): Promise<void> {
    let run: Run | undefined;
    let failure = 'the connection to the agent was closed, so responses may be missing';
    try {
      for await (run of stream<Run>(kind, { body, signal })) latest.value = { run };
    } catch (error) {
      if (!run) failure = errorText(error);
    }
    if (!signal.aborted && !run?.isOver) latest.value = { run, failure };
  }

  function send(kind: Run['kind'], body: Partial<SendRequest>): void {
    forget();
    void follow(kind, body, following.signal);
  }

  return { latest, send, forget };
}
