import { briefReason, type HistoryEntry } from '../protocol/history.js';

/** Describes how a rollout or reconciliation has ended, for the log and for its event. */
export function announcementText(entry: HistoryEntry): string {
  const { action, resource, version, result, nodes, by } = entry;
  const reason = briefReason(entry);
  const what =
    entry.title ??
    {
      update: `${resource} ${version}`,
      rollback: `rollback of ${resource} to ${version}`,
      restart: `restart of ${resource}`,
      start: `start of ${resource}`,
      stop: `stop of ${resource}`,
      reconcile: `reconciliation of ${resource} ${version}`,
      forget: `forgetting ${resource}`,
      remove: `removal of ${resource}`,
      purge: `removal of ${resource} and its data`,
      unknown: `change of ${resource}`,
    }[action];
  const count = nodes.count === 1 ? nodes.names[0] : `${nodes.count} nodes`;
  const where = nodes.count === 0 ? '' : ` on ${count}`;
  const why = reason === undefined ? '' : `: ${reason}`;
  if (result === 'incomplete')
    return `${what} (${by}) is incomplete${nodes.count === 0 ? '' : ` because of ${count}`}${why}`;
  if (result === 'canceled') {
    // The reason may already start with the result, as in "canceled by ada".
    const end = reason?.startsWith('canceled ') ? reason : `canceled${why}`;
    return `${what} (${by})${where && ` failed${where} and`} was ${end}`;
  }
  return `${what} ${result}${where} (${by})${why}`;
}
