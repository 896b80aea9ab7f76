// The requests that a threaded plugin sends. The agent makes them on the thread's behalf.

import {
  ClusterError,
  QueryResponse,
  RequestError,
  type RequestOptions,
  ResponderError,
} from '@tserf/core';
import { abortable, type NamedRequests } from '@tserf/core/internal';
import { jsonPayload } from './handle-event.js';
import type { AgentFunctions, RequestResult, ThreadRequest } from './thread-messages.js';

type Requests = Pick<NamedRequests, 'request' | 'requestStream'>;
type Calls = Pick<AgentFunctions, 'request' | 'requestStream' | 'nextItem' | 'cancelRequest'>;
type RemoteCalls = Omit<Calls, 'cancelRequest'> & { cancelRequest(id: number): Promise<void> };

/** So that a loop that awaits nothing can't exhaust the agent's memory with messages. */
const openLimit = 100_000;

/** The thread's side. */
export function requestsThrough(agent: RemoteCalls): Requests {
  let lastId = 0;
  let open = 0;

  async function* responses(
    send: 'request' | 'requestStream',
    ...[target, name, payload, { signal, ...options } = {}]: Parameters<Requests['request']>
  ) {
    if (open >= openLimit) {
      const member = typeof target === 'string' ? target : '';
      const text = `request '${name}' failed: ${openLimit} others are in progress`;
      throw new RequestError('REFUSED', member, text);
    }
    lastId += 1;
    const id = lastId;
    const request = { id, target, name, payload: jsonPayload(payload), options };
    let isOver = false;
    // The loop may be paused, and the responder should hear of this at once.
    const cancel = () => void agent.cancelRequest(id);
    signal?.addEventListener('abort', cancel);
    open += 1;
    try {
      let result = await abortable(signal, () => agent[send](request));
      for (; result.status === 'ok'; result = await abortable(signal, () => agent.nextItem(id))) {
        isOver = send === 'request';
        yield new QueryResponse(result);
      }
      isOver = true;
      if (result.status === 'error')
        throw new RequestError(result.code, result.member, result.message, result.mayHaveRun);
      if (result.status === 'cluster error') throw new ClusterError(result.code, result.message);
      if (result.status === 'coded')
        throw new ResponderError(result.code, result.message, { member: result.member });
    } finally {
      open -= 1;
      signal?.removeEventListener('abort', cancel);
      if (!isOver) cancel();
    }
  }

  return {
    async request(...args) {
      for await (const response of responses('request', ...args)) return response;
      throw new Error('the agent has returned no response');
    },
    requestStream: (...args) => responses('requestStream', ...args),
  };
}

/** The agent's side, for one thread. `close` cancels what is in progress. */
export function requestsFor(context: Requests): { readonly calls: Calls; close(): void } {
  const aborters = new Map<number, AbortController>();
  const streams = new Map<number, AsyncIterator<QueryResponse>>();

  function argumentsOf({ id, target, name, payload, options }: ThreadRequest) {
    const aborter = new AbortController();
    aborters.set(id, aborter);
    const all: RequestOptions = { ...options, signal: aborter.signal };
    return [target, name, payload, all] as const;
  }

  function forget(id: number): void {
    aborters.delete(id);
    streams.delete(id);
  }

  async function nextItem(id: number): Promise<RequestResult> {
    let result: RequestResult | undefined;
    try {
      result = await resultOf(
        streams
          .get(id)
          ?.next()
          .then(({ value }) => value),
      );
      return result;
    } finally {
      if (result?.status !== 'ok') forget(id);
    }
  }

  function cancelRequest(id: number): void {
    aborters.get(id)?.abort();
    forget(id);
  }

  return {
    calls: {
      request: (request) =>
        resultOf(context.request(...argumentsOf(request))).finally(() => forget(request.id)),
      requestStream(request) {
        streams.set(request.id, context.requestStream(...argumentsOf(request)));
        return nextItem(request.id);
      },
      nextItem,
      cancelRequest,
    },
    close() {
      for (const id of aborters.keys()) cancelRequest(id);
    },
  };
}

async function resultOf(
  pending: Promise<QueryResponse | undefined> | undefined,
): Promise<RequestResult> {
  try {
    const response = await pending;
    return response === undefined
      ? { status: 'done' }
      : { status: 'ok', from: response.from, payload: response.payload };
  } catch (error) {
    if (error instanceof ResponderError) {
      const { code, message, member = '' } = error;
      return { status: 'coded', code, message, member };
    }
    if (!(error instanceof ClusterError)) throw error;
    if (!(error instanceof RequestError))
      return { status: 'cluster error', code: error.code, message: error.message };
    const { code, message, member, mayHaveRun } = error;
    return { status: 'error', code, message, member, mayHaveRun };
  }
}
