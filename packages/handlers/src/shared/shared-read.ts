import { pause } from '@tserf/agent/experimental';

/** Timers that are due together still fire a millisecond or two apart. */
const gatherMs = 5;

/**
 * Lets callers that ask for the same key at about the same time share one call of `read`. This is
 * no cache: each result comes from a read that began after the caller asked.
 */
export function sharedRead<Result, Key = void>(
  read: (key: Key) => Promise<Result>,
): (key: Key) => Promise<Result> {
  const upcoming = new Map<Key, Promise<Result>>();

  async function readSoon(key: Key): Promise<Result> {
    await pause(gatherMs);
    upcoming.delete(key);
    return read(key);
  }

  return (key) => {
    const result = upcoming.get(key) ?? readSoon(key);
    upcoming.set(key, result);
    return result;
  };
}
