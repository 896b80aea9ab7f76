import {
  changeSchema,
  detailSchema,
  type Entry,
  entrySchema,
  historyRequestSchema,
  historySchema,
  nodeSchema,
  stateSchema,
} from '@tserf/client/http';
import { readJson } from '@tserf/core/internal';
import type { Rights } from '../../access/rights.js';
import { searchHistory } from '../../history/search.js';
import { nodeDetail } from '../../view/node-detail.js';
import { closed, closing, HttpError, sendEvent } from '../exchange.js';
import { refusalsOf } from './refusals.js';
import { defineRoute } from './route.js';

export const readRoutes = {
  state: defineRoute({
    method: 'GET',
    path: '/api/state',
    summary: 'All nodes and apps. The first request takes a second, because the nodes are asked.',
    output: stateSchema,
    async run(call) {
      await call.viewers.completeView();
      return { ...call.viewers.state(), refusals: await refusalsOf(call) };
    },
  }),

  changes: defineRoute({
    method: 'GET',
    path: '/api/changes',
    summary: 'The state at once, and then each change. An event comes at least every 5 seconds.',
    events: { state: stateSchema, change: changeSchema },
    async run(call) {
      const { viewers, rights, response } = call;
      const refusals = await refusalsOf(call);
      const stop = viewers.listen((change) => {
        if (!rights.may('read')) return void response.destroy();
        const entries = change.entries && visible(change.entries, rights);
        sendEvent(response, 'change', { ...change, entries });
      });
      sendEvent(response, 'state', { ...viewers.state(), refusals });
      await closed(response);
      stop();
    },
  }),

  history: defineRoute({
    method: 'GET',
    path: '/api/history',
    summary: 'What has happened. Payloads need the right `monitor`.',
    input: historyRequestSchema,
    output: historySchema,
    async run({ viewers, recorder, budget, rights, response }, request) {
      const hasReleases = !request.kind || request.kind.includes('release');
      const releases = hasReleases ? (await viewers.completeView()).entries : [];
      // Reading a full history takes a fifth of a second.
      return budget.local(rights.holder, closing(response), async () => {
        const recorded = (await recorder.lines()).flatMap(
          (line) => readJson(entrySchema, line) ?? [],
        );
        return searchHistory(visible([...recorded, ...releases], rights), request);
      });
    },
  }),

  node: defineRoute({
    method: 'GET',
    path: '/api/nodes/{name}',
    summary: 'The checks, handlers and log of any node. The log needs the right `monitor`.',
    input: nodeSchema.pick({ name: true }),
    output: detailSchema,
    async run({ agent, rights }, { name }) {
      const member = agent.members().find((each) => each.name === name);
      if (member === undefined) throw new HttpError(404, `there is no node "${name}"`);
      return nodeDetail(agent, member, rights.may('monitor'));
    },
  }),
};

/** Payloads can be secrets. */
function visible(entries: Entry[], rights: Rights): Entry[] {
  return rights.may('monitor') ? entries : entries.map(({ output: _, ...entry }) => entry);
}
