import {
  abortable,
  byCodePoint,
  downServices,
  type ServiceStatus,
  servicesQuery,
} from '@tserf/agent/plugin';
import type { RpcClient } from '@tserf/command';
import {
  bool,
  CommandError,
  defineAgentCommand,
  formatTable,
  onStopSignal,
  printResult,
  showDuration,
  toJson,
} from '@tserf/command';
import { choosePaint, joinCells, noColors, type Paint, watch } from '@tserf/command/terminal';
import { isSerfAgentRefusal } from '../serf-agent.js';

interface Row extends Partial<Omit<ServiceStatus, 'name'>> {
  readonly node: string;
  /** Undefined: all that the node has. */
  readonly service?: string;
}

export const command = defineAgentCommand({
  usage: 'uptime [options] [node ...]',
  argument: 'node',
  description: [
    'Shows each service that plugins such as uptime and deploy watch, on each node or on some: whether it is up, since when, why it failed last, and the share of the last day, week and month in which it was fine.',
    'Exits with 1 when a service or a node is down.',
  ],
  flags: {
    watch: bool(
      'Go on until Ctrl-C: live on a terminal, and otherwise with a new table after each change.',
      false,
    ),
  },
  examples: [
    ['tserf uptime -watch', 'See what happens when a service fails.'],
    ['tserf uptime > /dev/null || tserf event help', 'Act when something is down.'],
  ],
  failure: 'Error asking for services',
  async run(context, client) {
    const { args, flags, io } = context;
    let rows: readonly Row[] = [];
    const read = async (signal?: AbortSignal) => {
      rows = await abortable(signal, () => readRows(client, args));
      return rows;
    };
    const text = (all: readonly Row[]) => tableOf(all, choosePaint(io)).join('\n');
    if (!flags.watch) {
      await read();
      printResult(context, text(rows), toJson(rows));
    } else {
      const ending = new AbortController();
      onStopSignal(io, () => ending.abort());
      await watch<readonly Row[]>(context, ending.signal, {
        read,
        render: ({ look, clock }, size) => [
          ...tableOf(look.status, noColors).map((line) => joinCells([[line]], size.columns)),
          clock,
        ],
        text,
        json: toJson,
        keyOf: (all) =>
          JSON.stringify(all.map(({ node, service, state }) => [node, service, state])),
      });
    }
    return rows.some(({ state }) => state === 'down') ? 1 : 0;
  },
});

/** The services of these members, or of all: those that are down come first. */
async function readRows(client: RpcClient, names: readonly string[]): Promise<readonly Row[]> {
  const members = await client.members();
  const missing = names.find((name) => !members.some((member) => member.name === name));
  if (missing !== undefined) throw new CommandError(`there is no member "${missing}"`);
  const answers = await readServices(client, names);
  const rows = members.flatMap(({ name: node, status, tags }): Row[] => {
    if (names.length > 0 && !names.includes(node)) return [];
    if (status === 'failed') return [{ node, state: 'down', reason: 'the node has failed' }];
    if (status !== 'alive') return [];
    const known = (answers.get(node) ?? []).map(({ name, ...service }) => ({
      node,
      service: name,
      ...service,
    }));
    // The node has not answered, or a script has set the tag.
    const others = downServices(tags).filter(
      (name) => !known.some(({ service }) => service === name),
    );
    const reason = 'the node names it in its tag "down"';
    return [...known, ...others.map((service): Row => ({ node, service, state: 'down', reason }))];
  });
  const rank = ({ state, node, service = '' }: Row) =>
    `${state === 'down' ? 0 : 1} ${node} ${service}`;
  return rows.sort((one, other) => byCodePoint(rank(one), rank(other)));
}

/** A member that sends no valid reply is left out. Its tags still say what is down. */
async function readServices(client: RpcClient, names: readonly string[]) {
  const services = new Map<string, readonly ServiceStatus[]>();
  const nodes = names.length === 0 ? undefined : names;
  try {
    for await (const reply of client.ask(servicesQuery, {}, { nodes }))
      if (reply.status === 'ok') services.set(reply.from, reply.output);
  } catch (error) {
    if (!isSerfAgentRefusal(error)) throw error;
  }
  return services;
}

const titles = ['NODE', 'SERVICE', 'STATE', 'FOR', 'DAY', 'WEEK', 'MONTH', 'LAST FAILURE'];

function tableOf(rows: readonly Row[], paint: Paint): readonly string[] {
  if (rows.length === 0)
    return ['No services: add "checks" to the handler "@tserf/handlers/uptime" of the agents.'];
  const cells = rows.map(({ node, service, state, isFlapping, forMs, reason, ...shares }) => [
    node,
    service,
    isFlapping ? `${state}, flapping` : state,
    forMs === undefined ? undefined : showDuration(forMs),
    ...[shares.day, shares.week, shares.month].map(percent),
    reason,
  ]);
  const [heading = '', ...lines] = formatTable(titles, cells).split('\n');
  return [
    paint.dim(heading),
    ...lines.map((line, at) => (rows[at]?.state === 'down' ? paint.red(line) : line)),
  ];
}

/** Rounded down: only a service that never failed has 100 %. */
const percent = (share: number | undefined) =>
  share === undefined ? undefined : `${Math.floor(share * 10_000) / 100} %`;
