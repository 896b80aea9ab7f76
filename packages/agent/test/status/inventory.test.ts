// @module-tag ci
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Asker } from '@tserf/client';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { LocalService } from '../../src/health/service-report.js';
import { AgentStateFiles } from '../../src/state/agent-state-files.js';
import { clusterStatus } from '../../src/status/cluster-status.js';
import { Inventory } from '../../src/status/inventory/inventory.js';
import { InventoryFile, inventoryFormat } from '../../src/status/inventory/inventory-file.js';
import { inventoryLimits, inventoryProtocol } from '../../src/status/inventory/protocol.js';
import { InventoryTable } from '../../src/status/inventory/table.js';
import { realClock } from '../../src/system/clock.js';
import { supervise } from '../system/strict-supervise.js';

const minuteMs = 60_000;
const graceMs = 5 * minuteMs;
const notes: LocalService = { name: 'notes', condition: 'ready', version: '1.7' };
const { announce, sync } = inventoryProtocol.queries;

interface TestAgent {
  readonly inventory: Inventory;
  readonly stopping: AbortController;
  readonly own: { services: readonly LocalService[]; arePluginsRunning: boolean };
}

/** Inventories on a simulated network, which all share one member list. */
class Network {
  readonly dir = mkdtempSync(join(tmpdir(), 'tserf-inventory-'));
  readonly agents = new Map<string, TestAgent>();
  readonly statuses = new Map<string, string>();
  readonly warnings: string[] = [];
  /** The version of the agents that start from now on. */
  tserfVersion = '1.0.0';
  losesGossip = false;
  transferredEntries = 0;
  builtEntries = 0;

  async start(self: string, services: readonly LocalService[], isEphemeral = false) {
    const stopping = new AbortController();
    const own = { services, arePluginsRunning: true };
    const log = (level: string, text: string) => level === 'WARN' && this.warnings.push(text);
    const file = await new AgentStateFiles(log).open(join(this.dir, self), inventoryFormat);
    let hasJoined = false;
    const inventory = await Inventory.open(
      {
        ...this.#askerOf(self),
        self,
        tserfVersion: this.tserfVersion,
        log,
        supervise,
        signal: stopping.signal,
        leaving: stopping.signal,
        config: () => ({ isEphemeral, shutdownGraceMs: graceMs, startupGraceMs: 0 }),
        members: () => (hasJoined ? this.#members : []),
        warnings: () => [],
        clock: realClock,
        plugins: () => ['deploy'],
        records: () => [],
        services: () => {
          this.builtEntries += 1;
          return own.services;
        },
        isExpected: () => false,
        arePluginsRunning: () => own.arePluginsRunning,
      },
      (table) => new InventoryFile(file, table),
    );
    hasJoined = true;
    this.statuses.set(self, 'alive');
    inventory.replicator.greet([...this.agents.keys()]);
    for (const agent of this.agents.values()) agent.inventory.replicator.greet([self]);
    this.agents.set(self, { inventory, stopping, own });
    await this.pass(1_000);
  }

  async stop(name: string, status: 'left' | 'failed'): Promise<void> {
    const { inventory, stopping } = this.agent(name);
    stopping.abort();
    await inventory.stop();
    this.agents.delete(name);
    this.statuses.set(name, status);
    await this.pass(1_000);
  }

  async change(name: string, own: Partial<TestAgent['own']>): Promise<void> {
    Object.assign(this.agent(name).own, own);
    await this.pass(1_000);
  }

  async pass(ms: number): Promise<void> {
    for (const { inventory } of this.agents.values()) inventory.changed();
    await vi.advanceTimersByTimeAsync(ms);
  }

  agent(name: string): TestAgent {
    const agent = this.agents.get(name);
    if (agent === undefined) throw new Error(`${name} is not running`);
    return agent;
  }

  statusOn(name: string) {
    const inventory = this.agent(name).inventory.nodes();
    const members = this.#members;
    return clusterStatus({ nowMs: Date.now(), graceMs, members, inventory, records: [] });
  }

  get #members() {
    return [...this.statuses].map(([name, status]) => ({ name, status, tags: {} }));
  }

  #askerOf(from: string): Asker {
    const tell = async (_: unknown, input: unknown) => {
      if (JSON.stringify(input).length > 900) throw new Error('query exceeds limit');
      for (const { inventory } of this.losesGossip ? [] : this.agents.values())
        inventory.replicator.onAnnounce(announce.input.parse(input), from);
    };
    const answer = (node: string, input: unknown) => {
      const output = this.agents
        .get(node)
        ?.inventory.replicator.onSync(sync.input.parse(input), from);
      this.transferredEntries += output?.entries.length ?? 0;
      return output ? [{ from: node, status: 'ok', output: sync.output.parse(output) }] : [];
    };
    async function* ask(_: unknown, input: unknown, { nodes }: { nodes: string[] }) {
      yield* nodes.flatMap((node) => answer(node, input));
    }
    return { tell, ask } as Asker;
  }
}

let network: Network;

beforeEach(async () => {
  vi.useFakeTimers();
  network = new Network();
  await network.start('monitor', []);
  await network.start('web-1', [notes]);
  await network.start('web-2', [notes]);
});

afterEach(async () => {
  for (const name of [...network.agents.keys()]) await network.stop(name, 'left');
  vi.useRealTimers();
  rmSync(network.dir, { recursive: true });
});

const services = (on = 'monitor') => network.statusOn(on).services;

test('every agent learns of a new version, and agents that agree transfer nothing', async () => {
  await network.change('web-2', { services: [{ ...notes, version: '1.8' }] });
  expect(services()).toMatchObject([{ serving: 2, versions: ['1.7', '1.8'] }]);

  await network.pass(minuteMs);
  network.transferredEntries = 0;
  await network.pass(10 * minuteMs);
  expect(network.transferredEntries).toBe(0);
});

test('every agent knows which version of tserf each node runs, or last ran', async () => {
  await network.stop('web-1', 'left');
  await network.stop('web-2', 'left');
  network.tserfVersion = '1.1.0';
  await network.start('web-2', [notes]);

  expect(network.statusOn('monitor').nodes).toMatchObject([
    { name: 'web-1', isAlive: false, tserfVersion: '1.0.0' },
    { name: 'monitor', tserfVersion: '1.0.0' },
    { name: 'web-2', tserfVersion: '1.1.0' },
  ]);
});

test('an entry that is too large for gossip spreads just as fast', async () => {
  const many = Array.from({ length: 500 }, (_, index) => ({ ...notes, name: `app-${index}` }));

  await network.change('web-2', { services: many });

  expect(services()).toHaveLength(501);
});

test('anti-entropy repairs lost gossip', async () => {
  network.losesGossip = true;
  await network.change('web-2', { services: [] });

  await network.pass(10 * minuteMs);

  expect(services()).toMatchObject([{ total: 1 }]);
});

test('a node that joins later learns why a reaped node is absent, and for how long', async () => {
  await network.stop('web-2', 'failed');
  const [missing] = network.statusOn('monitor').nodes;
  network.statuses.delete('web-2');
  await network.pass(60 * minuteMs);

  await network.start('web-3', []);

  expect(missing).toMatchObject({ name: 'web-2', state: 'failed' });
  expect(network.statusOn('web-3').nodes[0]).toEqual(missing);
});

test('an agent that was itself offline learns how long a node has been missing', async () => {
  await network.stop('monitor', 'left');
  await network.stop('web-2', 'left');
  await network.pass(graceMs);

  await network.start('monitor', []);

  expect(network.statusOn('monitor').nodes[0]).toMatchObject({ name: 'web-2', isOverdue: true });
});

test('an agent remembers missing nodes across its restart, without any peer', async () => {
  await network.stop('web-1', 'failed');
  await network.stop('web-2', 'left');
  await network.stop('monitor', 'left');
  network.statuses.clear();
  await network.pass(graceMs);

  await network.start('monitor', []);

  expect(network.statusOn('monitor').nodes).toMatchObject([
    { name: 'web-1', state: 'failed' },
    { name: 'web-2', state: 'stopped', isOverdue: true },
    { name: 'monitor' },
  ]);
  expect(network.agent('monitor').inventory.isSettled).toBe(false);
  await network.pass(15_000);
  expect(network.agent('monitor').inventory.isSettled).toBe(true);
});

test('a removed node stays removed when an agent that missed the removal returns', async () => {
  await network.stop('web-2', 'left');
  await network.stop('web-1', 'left');
  await network.agent('monitor').inventory.remove('web-2');

  await network.start('web-1', [notes]);

  expect([services(), services('web-1')]).toMatchObject([[{ total: 1 }], [{ total: 1 }]]);
});

test('a live node refutes its removal', async () => {
  await network.agent('monitor').inventory.remove('web-2');
  await network.pass(1_000);

  expect(services()).toMatchObject([{ serving: 2 }]);
});

test('a node with a corrupt file logs that, and replaces the entry from its previous run', async () => {
  await network.change('web-2', { services: [{ ...notes, version: '1.6' }] });
  await network.stop('web-2', 'failed');
  const file = join(network.dir, 'web-2');
  writeFileSync(file, readFileSync(file).subarray(0, 50));

  await network.start('web-2', [notes]);

  expect(network.warnings).toEqual([expect.stringContaining('it is not valid JSON')]);
  expect(services()).toMatchObject([{ serving: 2, versions: ['1.7'] }]);
});

test.each<[string, LocalService[], string[]]>([
  ['the configuration', [], []],
  ['the disk', [{ name: 'notes', condition: 'empty' }], ['undeployed']],
])(
  'a service that is removed from %s while a node is absent is not an outage',
  async (_, rest, states) => {
    await network.pass(minuteMs);
    await network.stop('web-2', 'failed');

    await network.change('web-1', { services: rest });

    expect(services().map(({ state }) => state)).toEqual(states);
  },
);

test('a worker that is removed from the disk while a node is absent keeps its owner there', async () => {
  const worker = { ...notes, name: 'notes.worker', owner: 'notes' };
  for (const name of ['web-1', 'web-2']) await network.change(name, { services: [worker] });
  await network.pass(minuteMs);
  await network.stop('web-2', 'failed');
  const empty = { name: 'notes.worker', owner: 'notes', condition: 'empty' } as const;

  await network.change('web-1', { services: [empty] });

  const nodes = network.agent('monitor').inventory.nodes();
  expect(nodes.find(({ node }) => node === 'web-2')?.services).toEqual([empty]);
});

test('a node that restarts without a service first waits to meet the others that run it', async () => {
  await network.start('web-3', [notes]);
  await network.stop('web-3', 'failed');
  await network.stop('web-1', 'left');
  network.statuses.set('web-2', 'failed');

  await network.start('web-1', []);
  network.statuses.set('web-2', 'alive');
  await network.pass(minuteMs);

  expect(services()).toMatchObject([{ serving: 1, total: 2 }]);
});

test('moving a service off one node does not hide a later outage', async () => {
  await network.stop('web-1', 'left');
  await network.start('web-1', []);
  expect(services()).toMatchObject([{ serving: 1, total: 1 }]);

  await network.stop('web-2', 'failed');

  expect(services()).toMatchObject([{ state: 'outage' }]);
});

test('the services of a crashed plugin are not treated as removed', async () => {
  await network.change('web-2', { services: [], arePluginsRunning: false });

  expect(services()).toMatchObject([{ total: 2 }]);
});

test('services are unknown while their plugin stays down, but not during its restart', async () => {
  await network.change('web-2', { services: [], arePluginsRunning: false });
  expect(services()).toMatchObject([{ serving: 2 }]);

  await network.pass(10_000);
  expect(services()[0]?.nodes[0]).toMatchObject({ node: 'web-2', state: 'unknown' });

  await network.change('web-2', { services: [notes], arePluginsRunning: true });
  expect(services()).toMatchObject([{ serving: 2 }]);
});

test('one departed ephemeral node is kept for a service that has no other nodes, until it is removed', async () => {
  const jobs = { ...notes, name: 'jobs' };
  for (const name of ['job-1', 'job-2', 'job-3']) await network.start(name, [jobs], true);
  for (const name of ['job-2', 'job-1', 'job-3']) await network.stop(name, 'left');

  await network.pass(graceMs + minuteMs);
  expect(services()[0]).toMatchObject({ state: 'outage', nodes: [{ node: 'job-1' }] });

  await network.agent('web-1').inventory.remove('job-1');
  expect(services()).toMatchObject([{ name: 'notes' }]);
});

const entry = {
  node: 'other',
  revision: 1,
  isEphemeral: false,
  isRemoved: false,
  plugins: [],
  services: [],
};

test.each([
  { revision: 0 },
  { services: [notes, notes] },
  { services: [{ ...notes, name: 'a b' }] },
  { services: [{ ...notes, version: '\u001b[2J' }] },
])('an entry with %j is invalid', (fields) => {
  const isValid = (changed: object) =>
    announce.input.safeParse({ changed: { entry: changed } }).success;

  expect([isValid(entry), isValid({ ...entry, ...fields })]).toEqual([true, false]);
});

test('a table refuses a revision that could not be refuted, and more services than its limit', () => {
  const table = new InventoryTable('self');
  const merge = (fields: object) => table.merge({ entry: { ...entry, ...fields } }, Date.now());
  const services = Array.from({ length: 1_000 }, (_, index) => ({ ...notes, name: `s${index}` }));

  expect(merge({ revision: Number.MAX_SAFE_INTEGER })).toBe('ignored');
  for (let index = 0; index < 110; index++) merge({ node: `node-${index}`, services });
  expect(table.nodes).toHaveLength(inventoryLimits.services / 1_000);
});

const invented = (index: number) => ({
  entry: { ...entry, node: `fake-${index}`, services: [{ ...notes, name: `fake-${index}` }] },
});

/** Makes an agent add 200 invented nodes to each of its replies. */
function lieOn(name: string): void {
  const entries = Array.from({ length: 200 }, (_, index) => invented(index));
  vi.spyOn(network.agent(name).inventory.replicator, 'onSync').mockReturnValue({
    entries,
    isTruncated: false,
  });
}

test('an announced node is ignored unless it is a member or becomes one', () => {
  const { replicator } = network.agent('monitor').inventory;
  for (const index of [1, 2]) replicator.onAnnounce({ changed: invented(index) }, 'web-1');
  expect(services()).toHaveLength(1);

  network.statuses.set('fake-2', 'alive');
  replicator.greet(['fake-2']);

  expect(services().map(({ name }) => name)).toEqual(['fake-2', 'notes']);
});

test('a tombstone does not make an invented node known', () => {
  const { replicator } = network.agent('monitor').inventory;

  for (const fields of [{ isRemoved: true }, { revision: 2 }])
    replicator.onAnnounce({ changed: { entry: { ...invented(1).entry, ...fields } } }, 'web-1');

  expect(services()).toHaveLength(1);
});

test('an established agent does not believe in nodes that it has never seen', async () => {
  await network.pass(5 * minuteMs);
  lieOn('web-2');

  await network.pass(20 * minuteMs);

  expect(services()).toHaveLength(1);
});

test('after a partition, an agent learns of a node that came and went on the other side', async () => {
  await network.pass(5 * minuteMs);
  network.statuses.set('web-2', 'failed');
  await network.pass(minuteMs);
  lieOn('web-2');

  network.statuses.set('web-2', 'alive');
  network.agent('monitor').inventory.replicator.greet(['web-2']);
  await network.pass(1_000);

  expect(services()).toHaveLength(201);
});

test('invented nodes that new agents believed can all be removed, and stay removed', async () => {
  lieOn('web-2');
  await network.start('web-3', []);
  await network.stop('web-2', 'failed');
  expect(services('web-3')).toHaveLength(201);

  expect(await network.agent('web-3').inventory.removeMissing()).toBe(201);
  await network.pass(1_000);
  await network.stop('web-3', 'left');
  await network.start('web-3', []);

  for (const name of network.agents.keys())
    expect(network.statusOn(name).headline.level).toBe('ok');
});

test.each([
  { limit: 'nodes', count: inventoryLimits.nodes, each: 0 },
  { limit: 'services', count: inventoryLimits.services / 1_000, each: 1_000 },
])('a table that is full of $limit makes room for a live member', ({ count, each }) => {
  const table = new InventoryTable('self');
  const services = Array.from({ length: each }, (_, index) => ({ ...notes, name: `s${index}` }));
  for (let index = 0; index < count; index++)
    table.merge({ entry: { ...entry, node: `node-${index}`, services } }, 0);
  const statuses = new Map([
    ['real', 'alive'],
    [`node-${count - 1}`, 'failed'],
  ]);
  const merge = (node: string) =>
    table.merge({ entry: { ...entry, node, services: [notes] } }, 0, statuses);

  expect([merge('fake'), merge('real')]).toEqual(['ignored', 'applied']);
  expect(table.nodes).toHaveLength(count);
  expect(table.entryOf(`node-${count - 2}`)).toBeUndefined();
});

test('an absent node keeps a removed app in its entry for as long as a live node lists it', async () => {
  await network.pass(minuteMs);
  await network.stop('web-2', 'failed');

  await network.change('web-1', { services: [{ name: 'notes', condition: 'empty' }] });
  expect(services()).toMatchObject([{ state: 'undeployed', total: 2 }]);

  await network.change('web-1', { services: [] });
  expect(services()).toEqual([]);
});

test("reading the inventory rebuilds this node's entry only after a change", async () => {
  await network.start('idle', [notes]);
  const { inventory, own } = network.agent('idle');
  const ownServices = () => inventory.nodes().find(({ node }) => node === 'idle')?.services;
  own.services = [];
  inventory.changed();
  network.builtEntries = 0;

  for (let count = 0; count < 10; count += 1) expect(ownServices()).toEqual([]);

  expect(network.builtEntries).toBe(1);
});

test('a change that nothing has announced is found by the next round', async () => {
  // A sync with a peer would count as a change.
  for (const name of [...network.agents.keys()]) await network.stop(name, 'left');
  await network.start('idle', [notes]);
  const { inventory, own } = network.agent('idle');

  own.services = [];
  await vi.advanceTimersByTimeAsync(minuteMs);

  expect(inventory.nodes().find(({ node }) => node === 'idle')?.services).toEqual([]);
});
