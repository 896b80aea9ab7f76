import type { QueryUpdate } from '@tserf/client';
import { failureText, type Io, type RecordSource, type RpcClient } from '@tserf/command';
import { errorCode } from '@tserf/core/internal';

export interface UpdateTaker {
  /** Called when the agent has accepted the query. */
  begin?(): void;
  take(update: QueryUpdate): void;
  /** Asked after each update. `true` ends the query. */
  isDone?(): boolean;
}

/**
 * Sends a query with `ask`, and passes its updates to `taker` until the query ends, the agent is lost, the taker is done, or Ctrl-C. A lost
 * connection counts as finished, as in Serf. Rejects if the query cannot be sent.
 */
export async function eachUpdate(
  ask: () => Promise<RecordSource<QueryUpdate>>,
  client: RpcClient,
  io: Io,
  taker: UpdateTaker,
): Promise<'finished' | 'interrupted'> {
  let isInterrupted = false;
  const ignoreSignal = io.onSignal('SIGINT', () => {
    isInterrupted = true;
    // A second Ctrl-C ends the process.
    ignoreSignal();
    // RPC has no command that stops a query, so close the connection.
    void client.close();
  });
  let updates: RecordSource<QueryUpdate> | undefined;
  try {
    updates = await ask();
    taker.begin?.();
    for await (const update of updates) {
      if (isInterrupted) break;
      taker.take(update);
      if (taker.isDone?.()) break;
    }
  } catch (error) {
    if (isInterrupted) return 'interrupted';
    failureText(error);
    // A suspended agent has not finished the query.
    if (updates === undefined || errorCode(error) === 'TIMEOUT') throw error;
  } finally {
    ignoreSignal();
  }
  return isInterrupted ? 'interrupted' : 'finished';
}
