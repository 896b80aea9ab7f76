import {
  abortable,
  byCodePoint,
  downServices,
  maintenanceProtocol,
  type NodeRecord,
  type ServiceStatus,
  servicesQuery,
  warningNames,
  warningsQuery,
} from '@tserf/agent/plugin';
import type { InputOf, MemberRecord, OutputOf } from '@tserf/client';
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

interface Row extends Partial<Omit<ServiceStatus, 'name' | 'state'>> {
  readonly state: ServiceStatus['state'] | 'warning' | 'maintenance';
  readonly node: string;
  /** Undefined: all that the node has. */
  readonly service?: string;
  /** The name of a warning, whose message is in `reason`. Such a row has no `service`. */
  readonly warning?: string;
}

export const command = defineAgentCommand({
  usage: 'uptime [options] [node ...]',
  argument: 'node',
  description: [
    'Shows each service that plugins such as uptime and deploy watch, on each node or on some: whether it is up, since when, why it failed last, and the share of the last day, week and month in which it was fine.',
    'Warnings, such as a full disk or a certificate that expires soon, follow the services.',
    'Exits with 1 when a service or a node is down. Warnings and nodes in maintenance do not change the exit code.',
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
          JSON.stringify(
            all.map(({ node, service, warning, state }) => [node, service, warning, state]),
          ),
      });
    }
    return rows.some(({ state }) => state === 'down') ? 1 : 0;
  },
});

/** The services of these members, or of all: those that are down come first, and warnings last. */
async function readRows(client: RpcClient, names: readonly string[]): Promise<readonly Row[]> {
  const members = await client.members();
  const missing = names.find((name) => !members.some((member) => member.name === name));
  if (missing !== undefined) throw new CommandError(`there is no member "${missing}"`);
  const shown = members.filter(({ name }) => names.length === 0 || names.includes(name));
  const [answers, warnings] = await Promise.all([
    askNodes(client, servicesQuery, names.length === 0 ? undefined : names),
    readWarnings(client, shown),
  ]);
  // A Serf agent would close the connection.
  const records = answers && (await readRecords(client));
  const rows = shown.flatMap(({ name: node, status, tags }): Row[] => {
    if (status !== 'alive' && records?.has(node))
      return [{ node, state: 'down', reason: 'the node is off' }];
    if (status === 'failed') return [{ node, state: 'down', reason: 'the node has failed' }];
    if (status !== 'alive') return [];
    const known = (answers?.get(node) ?? []).map(({ name, ...service }) => ({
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
  const current = rows.flatMap((row) => withRecord(row, records?.get(row.node)));
  const rank = ({ state, node, service = '' }: Row) =>
    `${state === 'down' ? 0 : 1} ${node} ${service}`;
  return [...current.sort((one, other) => byCodePoint(rank(one), rank(other))), ...warnings];
}

/** The maintenance and retirements that are in effect, by node. */
async function readRecords(client: RpcClient): Promise<ReadonlyMap<string, NodeRecord>> {
  const records = await client.call(maintenanceProtocol.requests.list, {});
  return new Map(records.map((record) => [record.node, record]));
}

function withRecord(row: Row, record: NodeRecord | undefined): Row[] {
  if (record === undefined) return [row];
  if (record.type === 'retired') return [];
  return [{ ...row, state: 'maintenance', forMs: Math.max(0, Date.now() - record.atMs) }];
}

async function readWarnings(client: RpcClient, members: readonly MemberRecord[]): Promise<Row[]> {
  const warned = members
    .filter(({ status, tags }) => status === 'alive' && warningNames(tags).length > 0)
    .sort((one, other) => byCodePoint(one.name, other.name));
  if (warned.length === 0) return [];
  const answers = await askNodes(
    client,
    warningsQuery,
    warned.map(({ name }) => name),
  );
  return warned.flatMap(({ name: node, tags }): Row[] => {
    const known = answers?.get(node);
    if (known !== undefined)
      return known.map(({ name, message, forMs }) => ({
        node,
        warning: name,
        state: 'warning',
        reason: message,
        forMs,
      }));
    const reason = 'the node names it in its tag "warn"';
    return warningNames(tags).map((warning) => ({ node, warning, state: 'warning', reason }));
  });
}

/** A member that sends no valid reply is left out. Its tags still say what is wrong. Undefined if the agent runs Serf. */
async function askNodes<Query extends typeof servicesQuery | typeof warningsQuery>(
  client: RpcClient,
  query: Query,
  nodes: readonly string[] | undefined,
) {
  const outputs = new Map<string, OutputOf<Query>>();
  try {
    for await (const reply of client.ask(query, {} as InputOf<Query>, { nodes }))
      if (reply.status === 'ok') outputs.set(reply.from, reply.output);
  } catch (error) {
    if (!isSerfAgentRefusal(error)) throw error;
    return undefined;
  }
  return outputs;
}

const titles = ['NODE', 'SERVICE', 'STATE', 'FOR', 'DAY', 'WEEK', 'MONTH', 'LAST FAILURE'];

function tableOf(rows: readonly Row[], paint: Paint): readonly string[] {
  const services = rows.filter(({ state }) => state !== 'warning');
  const warnings = rows.filter(({ state }) => state === 'warning');
  const lines = serviceTable(services, paint);
  return warnings.length === 0 ? lines : [...lines, '', ...warningTable(warnings, paint)];
}

function warningTable(rows: readonly Row[], paint: Paint): readonly string[] {
  const cells = rows.map(({ node, warning, forMs, reason }) => [
    node,
    warning,
    forMs === undefined ? undefined : showDuration(forMs),
    reason,
  ]);
  const [heading = '', ...lines] = formatTable(['NODE', 'WARNING', 'FOR', 'DETAILS'], cells).split(
    '\n',
  );
  return [paint.dim(heading), ...lines.map((line) => paint.yellow(line))];
}

function serviceTable(rows: readonly Row[], paint: Paint): readonly string[] {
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
