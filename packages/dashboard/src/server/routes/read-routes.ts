import type { HttpClient } from '@tserf/agent/http';
import {
  closed,
  detailsPermission,
  HttpStatusError,
  redactHandler,
  redactOutput,
} from '@tserf/agent/http';
import { readJson } from '@tserf/core/internal';
import {
  changeSchema,
  detailSchema,
  type Entry,
  entrySchema,
  historyRequestSchema,
  historySchema,
  nodeSchema,
  type Resource,
  type State,
  serviceDetailSchema,
  stateSchema,
  statusSchema,
} from '../../api/schemas.js';
import { searchHistory } from '../timeline/search.js';
import type { ClusterView } from '../view/cluster-view.js';
import { nodeDetail } from '../view/node-detail.js';
import { sendEvent } from './bodies.js';
import { refusalsOf } from './refusals.js';
import { type Call, defineRoute } from './route.js';

export const readRoutes = {
  status: defineRoute({
    method: 'GET',
    path: '/api/status',
    summary:
      'The headline and the state of each service and node, as in `tserf status`. It sends no queries, so it is cheap to poll.',
    permissions: '`read`',
    output: statusSchema,
    run: async ({ host, client }) => redacted(await host.status(), client),
  }),

  state: defineRoute({
    method: 'GET',
    path: '/api/state',
    summary:
      'The headline, all services with their availability, all nodes with their load, memory and disk usage, and the rollout kinds and resources. The first request can take two seconds, because it queries the nodes.',
    permissions:
      '`read`; `monitor` or `plugin:NAME` to see the output of failed rollouts and reconciliations',
    output: stateSchema,
    async run(call) {
      const view = await call.viewers.completeView();
      return stateFor(call, view);
    },
  }),

  changes: defineRoute({
    method: 'GET',
    path: '/api/changes',
    summary:
      'The current state, followed by each change. An event is sent at least every 5 seconds.',
    permissions:
      '`read`; `monitor` or `plugin:NAME` to see the output of failed rollouts and reconciliations',
    events: { state: stateSchema, change: changeSchema },
    async run(call) {
      const { viewers, client, response } = call;
      const view = await viewers.view();
      const stop = viewers.listen(view, (change) => {
        if (!client.hasPermission('read')) return void response.destroy();
        const entries = change.entries && visible(change.entries, client);
        const resources = change.resources?.map((resource) => visibleResource(resource, client));
        sendEvent(response, 'change', { ...redacted(change, client), entries, resources });
      });
      sendEvent(response, 'state', stateFor(call, view));
      await closed(response);
      stop();
    },
  }),

  history: defineRoute({
    method: 'GET',
    path: '/api/history',
    summary: 'The timeline, newest entry first.',
    permissions: '`read`; `monitor` to see payloads',
    input: historyRequestSchema,
    output: historySchema,
    async run({ viewers, recorder, client }, request) {
      const kinds = request.kind?.split(',');
      const needsView = !request.kind || kinds?.some((kind) => kind !== 'node' && kind !== 'query');
      const view = needsView ? await viewers.completeView() : undefined;
      // Reading a full history takes about 200 ms, so it counts against the client's budget.
      return client.withinBudget(async () => {
        const recorded = (await recorder.lines()).flatMap(
          (line) => readJson(entrySchema, line) ?? [],
        );
        const all = view ? [...view.withoutAnnouncements(recorded), ...view.entries] : recorded;
        return searchHistory(visible(all, client), request);
      });
    },
  }),

  service: defineRoute({
    method: 'GET',
    path: '/api/services/{name}',
    summary:
      "A service's health check on each live node: availability, response time, and the reason for the most recent failure.",
    permissions: '`read`',
    input: nodeSchema.pick({ name: true }),
    output: serviceDetailSchema,
    async run({ viewers, client }, { name }) {
      const detail = (await viewers.completeView()).serviceDetail(name);
      if (detail === undefined) throw new HttpStatusError(404, `there is no service "${name}"`);
      return redacted(detail, client);
    },
  }),

  node: defineRoute({
    method: 'GET',
    path: '/api/nodes/{name}',
    summary: "A node's health checks, its handlers with their counters and gauges, and its log.",
    permissions: '`read`; `monitor` to see the log, command lines and output',
    input: nodeSchema.pick({ name: true }),
    output: detailSchema,
    async run({ host, client }, { name }) {
      const member = host.members().find((each) => each.name === name);
      if (member === undefined) throw new HttpStatusError(404, `there is no node "${name}"`);
      if (client.hasPermission(detailsPermission)) return nodeDetail(host, member, true);
      const detail = await nodeDetail(host, member, false);
      return { ...redactOutput(detail), handlers: detail.handlers.map(redactHandler) };
    },
  }),
};

function stateFor({ viewers, client }: Call, view: ClusterView): State {
  const state = viewers.state(view);
  return {
    ...redacted(state, client),
    resources: state.resources.map((resource) => visibleResource(resource, client)),
    refusals: refusalsOf(client),
  };
}

function redacted<Value>(value: Value, client: HttpClient): Value {
  return client.hasPermission(detailsPermission) ? value : redactOutput(value);
}

/**
 * Hides step output from unprivileged clients, because a failed step may quote a file that they
 * can't read.
 */
function visibleResource(resource: Resource, client: HttpClient): Resource {
  const { rollout, kind, nodes } = resource;
  if (client.hasPermission('monitor') || client.hasPermission(`plugin:${kind.plugin}`))
    return resource;
  const hidden = `The output is hidden: ${client.name} lacks the permission 'monitor'.`;
  const hide = <Node extends { output?: string | undefined }>(node: Node) =>
    node.output ? { ...node, output: hidden } : node;
  return redactOutput({
    ...resource,
    nodes: nodes.map(hide),
    rollout: rollout && { ...rollout, nodes: rollout.nodes.map(hide) },
  });
}

/** Hides payloads from unprivileged clients, because they may contain secrets. */
function visible(entries: Entry[], client: HttpClient): Entry[] {
  return client.hasPermission('monitor')
    ? entries
    : entries.map(({ output: _, ...entry }) => redactOutput(entry));
}
