import { useEffect, useState } from 'preact/hooks';
import type { Detail } from '../../api/schemas.js';
import { errorText, request } from '../agent/request.js';
import { connection, now } from '../agent/state.js';

const refreshMs = 3_000;

/** Asks a node for its details again and again. When it stops answering, `last` stays, and `missing` says why. */
export function useDetail(name: string) {
  const [last, setLast] = useState<Detail & { at: number }>();
  const [missing, setMissing] = useState<string | undefined>();
  const isLive = connection.value === 'live';
  useEffect(() => {
    if (!isLive) return undefined;
    const asking = new AbortController();
    const { signal } = asking;
    const follow = async () => {
      while (!signal.aborted) {
        try {
          const detail = await request<Detail>(`nodes/${encodeURIComponent(name)}`, { signal });
          setMissing(detail.missing);
          if (detail.missing === undefined) setLast({ ...detail, at: now.value });
        } catch (error) {
          if (!signal.aborted) setMissing(errorText(error));
        }
        await new Promise((resolve) => setTimeout(resolve, refreshMs));
      }
    };
    void follow();
    return () => asking.abort();
  }, [name, isLive]);
  return { last, missing };
}
