import {
  type App,
  changeSchema,
  detailSchema,
  type Entry,
  entrySchema,
  historyRequestSchema,
  historySchema,
  nodeSchema,
  type State,
  stateSchema,
} from '@tserf/client/http';
import { readJson } from '@tserf/core/internal';
import type { Rights } from '../../auth/rights.js';
import { searchHistory } from '../../history/search.js';
import { nodeDetail } from '../../view/node-detail.js';
import { rolloutPlugins } from '../../view/questions.js';
import { closed, closing, HttpError, sendEvent } from '../exchange.js';
import { refusalsOf } from './refusals.js';
import { type Call, defineRoute } from './route.js';

export const readRoutes = {
  state: defineRoute({
    method: 'GET',
    path: '/api/state',
    summary: 'All nodes and apps. The first request takes a second, because the nodes are asked.',
    output: stateSchema,
    async run(call) {
      await call.viewers.completeView();
      return stateFor(call, await refusalsOf(call));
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
        const apps = change.apps?.map((app) => visibleApp(app, rights));
        sendEvent(response, 'change', { ...change, entries, apps });
      });
      sendEvent(response, 'state', stateFor(call, refusals));
      await closed(response);
      stop();
    },
  }),

  history: defineRoute({
    method: 'GET',
    path: '/api/history',
    summary: 'What has happened. Payloads need the permission `monitor`.',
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
    summary: 'The checks, handlers and log of any node. The log needs the permission `monitor`.',
    input: nodeSchema.pick({ name: true }),
    output: detailSchema,
    async run({ agent, rights }, { name }) {
      const member = agent.members().find((each) => each.name === name);
      if (member === undefined) throw new HttpError(404, `there is no node "${name}"`);
      return nodeDetail(agent, member, rights.may('monitor'));
    },
  }),
};

function stateFor({ viewers, rights }: Call, refusals: State['refusals']): State {
  const state = viewers.state();
  return { ...state, apps: state.apps.map((app) => visibleApp(app, rights)), refusals };
}

/** A failed step may quote a file that the client cannot read. */
function visibleApp(app: App, rights: Rights): App {
  const { rollout, kind } = app;
  if (!rollout || rights.may('monitor') || rights.may(`plugin:${rolloutPlugins[kind]}`)) return app;
  const hidden = `The output is hidden: ${rights.name} lacks the permission 'monitor'.`;
  const nodes = rollout.nodes.map((node) => (node.output ? { ...node, output: hidden } : node));
  return { ...app, rollout: { ...rollout, nodes } };
}

/** Payloads can be secrets. */
function visible(entries: Entry[], rights: Rights): Entry[] {
  return rights.may('monitor') ? entries : entries.map(({ output: _, ...entry }) => entry);
}
