import { closed, HttpStatusError } from '@tserf/agent/http';
import { errorText, within } from '@tserf/core/internal';
import { type Run, runSchema, type SendRequest, sendRequestSchema } from '../../api/schemas.js';
import { carrierOf } from '../view/runs.js';
import { sendEvent } from './bodies.js';
import { type Call, defineRoute } from './route.js';

/** Interval between progress events. It does not affect the measured times. */
const reportMs = 100;

const stream = { method: 'POST', events: { run: runSchema } } as const;

export const sendRoutes = {
  query: defineRoute({
    ...stream,
    path: '/api/query',
    summary:
      'Sends a query. Each event lists the acknowledgments and responses so far, with their latency in milliseconds.',
    permissions: '`query:NAME`',
    input: sendRequestSchema,
    async run(call, request) {
      if (/^_t?serf_/.test(request.name))
        throw new HttpStatusError(400, 'names that start with _serf_ or _tserf_ are reserved');
      await send(call, 'query', request);
    },
  }),

  event: defineRoute({
    ...stream,
    path: '/api/event',
    summary:
      'Sends a user event, like `tserf event -to`, and reports its acknowledgments. Members that run Serf do not receive it.',
    permissions: '`event:NAME`',
    input: sendRequestSchema,
    run: (call, request) => send(call, 'event', request),
  }),

  ping: defineRoute({
    ...stream,
    path: '/api/ping',
    summary: 'Measures how fast a message reaches all nodes, without running a handler.',
    permissions: '`read`',
    input: sendRequestSchema.pick({}),
    run: (call) => send(call, 'ping', { name: 'ping' }),
  }),
};

async function send(call: Call, kind: Run['kind'], request: SendRequest) {
  const { runs, client, by, response } = call;
  const carrier = carrierOf(kind, request.name);
  client.requireQueryPermission(carrier.name, carrier);
  const starting = client.withinBudget(() => runs.start(kind, request, by));
  const { run, over, stop } = await starting.catch((error) => {
    throw new HttpStatusError(400, errorText(error));
  });
  void closed(response).then(stop);
  for (let reported = -1; !run.isOver; await within(reportMs, over, undefined)) {
    const arrived = run.confirmed.length + run.answers.length;
    // Skip this event if nothing has changed or the client is slow. That is safe, because each
    // event supersedes the previous ones.
    if (arrived === reported || response.writableNeedDrain) continue;
    sendEvent(response, 'run', run);
    reported = arrived;
  }
  sendEvent(response, 'run', run);
}
