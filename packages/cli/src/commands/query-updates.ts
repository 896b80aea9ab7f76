import type { QueryUpdate } from '@tserf/client';
import type { Io, RpcClient } from '@tserf/command';
import { failureText, type RecordSource } from '@tserf/command/experimental';
import { errorCode } from '@tserf/core/internal';

export interface UpdateListener {
  /** Called when the agent has accepted the query. */
  onStart?(): void;
  onUpdate(update: QueryUpdate): void;
  /** Called after each update. Returning `true` stops the query. */
  isDone?(): boolean;
}

/**
 * Sends a query with `ask` and passes its updates to `listener` until the query finishes, the
 * connection is lost, the listener is done, or the user presses Ctrl-C. A lost connection counts as
 * finished, as in Serf. Rejects if the query cannot be sent.
 */
export async function streamUpdates(
  ask: () => Promise<RecordSource<QueryUpdate>>,
  client: RpcClient,
  io: Io,
  listener: UpdateListener,
): Promise<'finished' | 'interrupted'> {
  let isInterrupted = false;
  const ignoreSignal = io.onSignal('SIGINT', () => {
    isInterrupted = true;
    // Let a second Ctrl-C kill the process.
    ignoreSignal();
    // RPC has no command that stops a query, so close the connection.
    void client.close();
  });
  let updates: RecordSource<QueryUpdate> | undefined;
  try {
    updates = await ask();
    listener.onStart?.();
    for await (const update of updates) {
      if (isInterrupted) break;
      listener.onUpdate(update);
      if (listener.isDone?.()) break;
    }
  } catch (error) {
    if (isInterrupted) return 'interrupted';
    failureText(error);
    // A timeout means that the agent is unresponsive, not that the query finished.
    if (updates === undefined || errorCode(error) === 'TIMEOUT') throw error;
  } finally {
    ignoreSignal();
  }
  return isInterrupted ? 'interrupted' : 'finished';
}
