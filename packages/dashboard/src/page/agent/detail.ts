import { useEffect, useState } from 'preact/hooks';
import { errorText, request } from './request.js';
import { connection, now } from './state.js';

const refreshMs = 3_000;

/**
 * Polls the details of a node or service. If polling fails, `last` keeps the previous result and
 * `missing` gives the reason.
 */
export function useDetail<Detail extends object>(collection: 'nodes' | 'services', name: string) {
  const [last, setLast] = useState<Detail & { at: number }>();
  const [missing, setMissing] = useState<string | undefined>();
  const isLive = connection.value === 'live';
  const path = `${collection}/${encodeURIComponent(name)}`;
  useEffect(() => {
    if (!isLive) return undefined;
    const polling = new AbortController();
    const { signal } = polling;
    const follow = async () => {
      while (!signal.aborted) {
        try {
          const detail = await request<Detail & { missing?: string }>(path, { signal });
          setMissing(detail.missing);
          if (detail.missing === undefined) setLast({ ...detail, at: now.value });
        } catch (error) {
          if (!signal.aborted) setMissing(errorText(error));
        }
        await new Promise((resolve) => setTimeout(resolve, refreshMs));
      }
    };
    void follow();
    return () => polling.abort();
  }, [path, isLive]);
  return { last, missing };
}
