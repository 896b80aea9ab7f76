import { useEffect, useRef, useState } from 'preact/hooks';
import type { Run, SendRequest } from '../../api/schemas.js';
import { errorText, stream } from './request.js';

/**
 * Sends messages to nodes and tracks the latest one. `run` is updated as acks and responses arrive.
 */
export function useSending() {
  const [state, setState] = useState<{ run?: Run | undefined; failure?: string }>({});
  const following = useRef(new AbortController());
  useEffect(() => () => following.current.abort(), []);

  function forget(): void {
    following.current.abort();
    following.current = new AbortController();
    setState({});
  }

  async function follow(kind: Run['kind'], body: object, signal: AbortSignal): Promise<void> {
    let run: Run | undefined;
    let failure = 'the connection to the agent was closed, so responses may be missing';
    try {
      for await (run of stream<Run>(kind, { body, signal })) setState({ run });
    } catch (error) {
      if (!run) failure = errorText(error);
    }
    if (!signal.aborted && !run?.isOver) setState({ run, failure });
  }

  function send(kind: Run['kind'], body: Partial<SendRequest>): void {
    forget();
    void follow(kind, body, following.current.signal);
  }

  return { ...state, send, forget };
}
