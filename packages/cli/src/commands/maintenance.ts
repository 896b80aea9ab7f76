import {
  drainedServices,
  maintenanceLimits,
  maintenanceProtocol,
  propagationMs,
} from '@tserf/agent/experimental';
import {
  commandTable,
  defineAgentCommand,
  defineCommandGroup,
  duration,
  formatTable,
  type RpcClient,
  showValue,
  signerFlags,
  text,
} from '@tserf/command';
import { isoTime, showDuration } from '@tserf/command/experimental';
import { pause } from '@tserf/core/internal';
import { allowDowntimeFlag, resultOf, waitForMember } from '../maintenance/outcome.js';
import { appsWithoutSubstitute, awaitServices, whyBehind } from '../maintenance/services.js';
import { submitIntent } from '../maintenance/submit.js';

const start = defineAgentCommand({
  usage: 'maintenance [options] node',
  description: [
    'Drains a node and silences its alerts for a set time, even across reboots. The node may already be offline. Run the command again to change the duration.',
    'Waits for any running rollout to finish, and refuses to drain the last node serving a service. Requires the role maintenance.NODE@tserf.',
  ],
  argument: 'node',
  flags: {
    for: duration(
      'DURATION',
      'Duration of the maintenance, starting now (maximum 720h).',
      3_600_000,
    ),
    reason: text('TEXT', 'Reason for the maintenance, shown to other operators.'),
    ...allowDowntimeFlag,
    ...signerFlags,
  },
  examples: [
    ['tserf maintenance web-2 -for=1h -reason="kernel upgrade"', 'Drain web-2 for an hour.'],
  ],
  check({ flags }) {
    if (flags.for < 1_000 || flags.for > maintenanceLimits.durationMs)
      return '-for must be between 1s and 720h';
    if ((flags.reason?.length ?? 0) > maintenanceLimits.reasonLength)
      return `-reason is limited to ${maintenanceLimits.reasonLength} characters`;
    return undefined;
  },
  failure: 'Error starting maintenance',
  scope: 'cluster',
  async run(context, client) {
    const { args, flags } = context;
    const [node = ''] = args;
    const durationMs = Math.round(flags.for);
    const reason = flags.reason || undefined;
    const allowDowntime = flags['allow-downtime'];
    const delivery = await submitIntent(context, client, {
      verb: 'start',
      node,
      durationMs,
      reason,
      allowDowntime,
    });
    const isOffline = delivery.isDrained === undefined;
    const isDrained = delivery.isDrained === true && (await waitForDrain(client, node, true));
    if (isDrained) await pause(propagationMs);
    const kept = isDrained ? await appsWithoutSubstitute(client, node) : [];
    const until = isoTime(delivery.atMs + durationMs) ?? null;
    const liveState = isDrained ? 'It is drained' : 'It is NOT drained';
    const state = isOffline ? 'It is offline, and will be drained when it returns' : liveState;
    return resultOf(delivery, {
      isComplete: isOffline || isDrained,
      lines: [
        `${showValue(node)} is in maintenance for ${showDuration(durationMs)}, until ${until?.replace(/\.\d+/, '')}. ${state}.`,
        ...kept.map(
          (app) =>
            `${app} may still get visitors there: no other node serves it, and a load balancer keeps its last server.`,
        ),
        `To end it early: tserf maintenance end ${showValue(node)}`,
      ],
      json: { node, until, live: !isOffline, drained: isDrained, without_substitute: kept },
    });
  },
});

const end = defineAgentCommand({
  usage: 'maintenance end [options] node',
  description:
    'Takes a node out of maintenance early. Its healthy services receive traffic again, and unhealthy ones trigger alerts.',
  argument: 'node',
  flags: signerFlags,
  examples: [['tserf maintenance end web-2', 'Return web-2 to service.']],
  failure: 'Error ending maintenance',
  scope: 'cluster',
  async run(context, client) {
    const [node = ''] = context.args;
    const delivery = await submitIntent(context, client, {
      verb: 'end',
      node,
      allowDowntime: false,
    });
    const isOffline = delivery.isDrained === undefined;
    const isBack = delivery.isDrained === false && (await waitForDrain(client, node, false));
    const { behind = [], notServing = [] } = isBack
      ? await awaitServices(context.io, client, node)
      : {};
    const reasons = behind.length === 0 ? [] : await whyBehind(client, node);
    const backState =
      notServing.length === 0
        ? 'It is no longer drained'
        : `It is not serving ${notServing.join(', ')} yet: see "tserf status"`;
    const liveState = isBack
      ? backState
      : 'It is still drained: if it was drained manually, run "tserf tags -delete=drain" on that node';
    return resultOf(delivery, {
      isComplete: isOffline || (isBack && behind.length === 0),
      lines: [
        `The maintenance of ${showValue(node)} has ended. ${isOffline ? 'It is offline, and counts as down from now on' : liveState}.`,
        ...behind.map(
          (name) => `It has not caught up with the desired state of ${name}, and keeps trying.`,
        ),
        ...reasons.map((reason) => `  ${showValue(reason)}`),
      ],
      json: {
        node,
        live: !isOffline,
        drained: !isOffline && !isBack,
        behind,
        not_serving: notServing,
      },
    });
  },
});

const list = defineAgentCommand({
  usage: 'maintenance list [options]',
  description: 'Lists the nodes that are in maintenance or retired.',
  examples: [['tserf maintenance list', 'See who drained which node, and for how long.']],
  failure: 'Error listing nodes in maintenance',
  scope: 'cluster',
  async run(_context, client) {
    const records = await client.call(maintenanceProtocol.requests.list, {});
    const rows = records.map((record) => {
      const { untilMs, reason } = record.type === 'maintenance' ? record : noPeriod;
      const { node, type, by, atMs } = record;
      return {
        cells: [
          node,
          type,
          by,
          `${showDuration(Date.now() - atMs)} ago`,
          untilMs && `in ${showDuration(untilMs - Date.now())}`,
          reason,
        ],
        json: {
          node,
          type,
          by,
          at: isoTime(atMs) ?? null,
          until: isoTime(untilMs) ?? null,
          reason: reason ?? null,
        },
      };
    });
    const table = formatTable(
      ['NODE', 'STATE', 'BY', 'SIGNED', 'ENDS', 'REASON'],
      rows.map(({ cells }) => cells),
    );
    return {
      text: rows.length === 0 ? 'No nodes are in maintenance or retired.' : table,
      json: rows.map(({ json }) => json),
    };
  },
});

export const command = defineCommandGroup({
  name: 'maintenance',
  description: 'To remove a node permanently, use "tserf retire".',
  commands: commandTable({
    end: ['Takes a node out of maintenance early', async () => end],
    list: ['Lists the nodes that are in maintenance or retired', async () => list],
  }),
  otherwise: start,
});

const noPeriod = { untilMs: undefined, reason: undefined };

function waitForDrain(client: RpcClient, node: string, isDrained: boolean): Promise<boolean> {
  return waitForMember(
    client,
    node,
    (member) => (drainedServices(member?.tags ?? {}) === 'all') === isDrained,
  );
}
