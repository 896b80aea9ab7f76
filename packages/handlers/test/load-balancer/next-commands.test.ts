import { expect, test } from 'vitest';
import {
  type HeldStates,
  nextCommands,
  noteHeldStates,
  notePlacements,
  type Placements,
  unservedBackEnds,
} from '../../src/load-balancer/haproxy/next-commands.js';
import type { HaproxyServer } from '../../src/load-balancer/haproxy/servers.js';

/** Models how HAProxy manages its servers. */
class HaproxyModel {
  servers: HaproxyServer[] = [];
  readonly #size: number;
  /** What the plugin remembers. */
  readonly #held: HeldStates = new Map();
  readonly #placed: Placements = new Map();
  /** All commands, with one list per step. */
  readonly steps: string[][] = [];

  constructor(size: number) {
    this.#size = size;
    this.reload();
  }

  /** Simulates a reload without a state file. */
  reload(): void {
    this.servers = Array.from({ length: this.#size }, (_, index) => ({
      name: `web/s${index + 1}`,
      host: '0.0.0.0',
      port: 80,
      weight: 1,
      isDisabled: true,
      isDraining: false,
      isUp: false,
      hasChecks: true,
      unchangedForMs: 60_000,
    }));
  }

  /** Applies the plugin's commands until there are none. */
  syncTo(...hosts: readonly (readonly [host: string, weight: number, port?: number])[]): void {
    const backEnds = hosts.map(([host, weight, port = 80]) => ({ name: host, host, port, weight }));
    for (let step = 0; step < 10; step += 1) {
      noteHeldStates(this.#held, this.servers);
      const commands = nextCommands(this.servers, backEnds, this.#held, this.#placed);
      if (commands.length === 0) {
        notePlacements(this.#placed, backEnds, this.#held);
        return;
      }
      this.steps.push(commands);
      for (const command of commands.flatMap((line) => line.split(';'))) this.run(command);
    }
    throw new Error(`no end: ${this.steps.at(-1)}`);
  }

  run(command: string): void {
    const [, name, what, value = '', , port] =
      /^set server (\S+) (\S+) (\S+)( port (\d+))?$/.exec(command) ?? [];
    const changes: Record<string, Partial<HaproxyServer>> = {
      weight: { weight: Number(value) },
      addr: { host: value, port: Number(port) },
      health: { isUp: value === 'up' },
      state: {
        isDisabled: value === 'maint',
        isDraining: value === 'drain',
        isUp: value !== 'maint',
        unchangedForMs: 0,
      },
    };
    const change = changes[what ?? ''];
    if (change === undefined) throw new Error(`unknown command: ${command}`);
    this.servers = this.servers.map((each) => (each.name === name ? { ...each, ...change } : each));
  }

  /** The servers that get requests now, as `slot port`. */
  get serving(): string[] {
    return this.servers
      .filter(({ isUp, isDisabled, isDraining }) => isUp && !isDisabled && !isDraining)
      .map(({ name, port }) => `${name} ${port}`);
  }

  /** The servers that get requests once their checks succeed, as `host weight`. */
  get inUse(): string[] {
    return this.servers
      .filter(({ isDisabled, isDraining }) => !isDisabled && !isDraining)
      .map(({ host, weight }) => `${host} ${weight}`);
  }
}

test('back ends are assigned free slots and weights, and release them again', () => {
  const haproxy = new HaproxyModel(3);

  haproxy.syncTo(['10.0.0.1', 1], ['10.0.0.2', 5]);
  expect(haproxy.inUse).toEqual(['10.0.0.1 1', '10.0.0.2 5']);

  haproxy.syncTo(['10.0.0.2', 7], ['10.0.0.3', 1]);
  expect(haproxy.inUse).toEqual(['10.0.0.2 7', '10.0.0.3 1']);

  haproxy.syncTo(['10.0.0.1', 1], ['10.0.0.2', 7], ['10.0.0.3', 1]);
  expect(haproxy.inUse).toEqual(['10.0.0.1 1', '10.0.0.2 7', '10.0.0.3 1']);
});

test('a new server gets requests after its first check, unless it is the only one', () => {
  const haproxy = new HaproxyModel(3);

  haproxy.syncTo(['10.0.0.1', 1]);
  haproxy.syncTo(['10.0.0.1', 1], ['10.0.0.2', 1]);

  expect(haproxy.servers.map(({ isUp }) => isUp)).toEqual([true, false, false]);
});

test('the last old server is removed when a new one is ready', () => {
  const haproxy = new HaproxyModel(3);
  haproxy.syncTo(['10.0.0.1', 1]);
  haproxy.syncTo(['10.0.0.1', 1], ['10.0.0.2', 1]);

  haproxy.syncTo(['10.0.0.2', 1]);
  expect(haproxy.inUse).toEqual(['10.0.0.1 1', '10.0.0.2 1']);

  haproxy.run('set server web/s2 health up');
  haproxy.syncTo(['10.0.0.2', 1]);
  expect(haproxy.inUse).toEqual(['10.0.0.2 1']);
});

test.each(['drain', 'maint'])(
  'a server that an operator set to %s stays in that state',
  (state) => {
    const haproxy = new HaproxyModel(3);
    haproxy.syncTo(['10.0.0.1', 1], ['10.0.0.2', 1]);
    haproxy.run(`set server web/s1 state ${state}`);

    // The state is kept even if the server's member is briefly absent, or its weight changes.
    haproxy.syncTo(['10.0.0.2', 1]);
    haproxy.syncTo(['10.0.0.1', 9], ['10.0.0.2', 1]);
    expect(haproxy.inUse).toEqual(['10.0.0.2 1']);

    // The state is also restored after HAProxy has forgotten it.
    for (const weight of [0, 9]) {
      haproxy.reload();
      haproxy.syncTo(['10.0.0.2', 1]);
      haproxy.syncTo(['10.0.0.1', weight], ['10.0.0.2', 1]);
      expect(haproxy.inUse).toEqual(['10.0.0.2 1']);
    }

    const [held] = haproxy.servers.filter(({ host }) => host === '10.0.0.1');
    haproxy.run(`set server ${held?.name} state ready`);
    haproxy.syncTo(['10.0.0.1', 9], ['10.0.0.2', 1]);
    expect(haproxy.inUse.sort()).toEqual(['10.0.0.1 9', '10.0.0.2 1']);
    haproxy.reload();
    haproxy.syncTo(['10.0.0.1', 9], ['10.0.0.2', 1]);
    expect(haproxy.inUse.sort()).toEqual(['10.0.0.1 9', '10.0.0.2 1']);
  },
);

test('an interrupted change is finished', () => {
  const haproxy = new HaproxyModel(1);
  haproxy.run('set server web/s1 weight 0');
  haproxy.run('set server web/s1 addr 10.0.0.1 port 80');

  haproxy.syncTo(['10.0.0.1', 3]);

  expect(haproxy.inUse).toEqual(['10.0.0.1 3']);
});

test('a full backend uses as many members as fit, and adds the rest once a slot is freed', () => {
  const haproxy = new HaproxyModel(2);
  haproxy.syncTo(['10.0.0.1', 1], ['10.0.0.2', 1], ['10.0.0.3', 1]);
  expect(haproxy.inUse).toEqual(['10.0.0.1 1', '10.0.0.2 1']);
  const third = { name: 'web-3', host: '10.0.0.3', port: 80, weight: 1 };
  expect(unservedBackEnds(haproxy.servers, [third])).toEqual([third]);

  haproxy.syncTo(['10.0.0.3', 1], ['10.0.0.4', 1]);

  expect(haproxy.inUse).toEqual(['10.0.0.3 1', '10.0.0.4 1']);
});

test('a new port serves at once, in the slot that has been free the longest', () => {
  const haproxy = new HaproxyModel(4);
  haproxy.syncTo(['10.0.0.1', 1], ['10.0.0.2', 1]);

  haproxy.syncTo(['10.0.0.1', 1, 81], ['10.0.0.2', 1]);
  haproxy.syncTo(['10.0.0.1', 1, 81], ['10.0.0.2', 1, 82]);

  expect(haproxy.serving).toEqual(['web/s3 81', 'web/s4 82']);
});

test('without a free slot, a port changes in place', () => {
  const haproxy = new HaproxyModel(2);
  haproxy.syncTo(['10.0.0.1', 1], ['10.0.0.2', 1]);
  haproxy.run('set server web/s1 health down');

  haproxy.syncTo(['10.0.0.1', 1, 81], ['10.0.0.2', 1]);

  expect(haproxy.serving).toEqual(['web/s1 81', 'web/s2 80']);
});

test.each([false, true])("an operator's state moves with the port (reload: %s)", (reloads) => {
  const haproxy = new HaproxyModel(3);
  haproxy.syncTo(['10.0.0.1', 1]);
  haproxy.run('set server web/s1 state maint');
  haproxy.syncTo(['10.0.0.1', 1]);
  if (reloads) haproxy.reload();

  haproxy.syncTo(['10.0.0.1', 1, 81]);
  expect(haproxy.serving).toEqual([]);

  haproxy.run('set server web/s1 state ready');
  haproxy.syncTo(['10.0.0.1', 1]);
  expect(haproxy.serving).toEqual(['web/s2 80']);
});

test('without back ends, the last server is removed too', () => {
  const haproxy = new HaproxyModel(2);
  haproxy.syncTo(['10.0.0.1', 1]);

  haproxy.syncTo();

  expect(haproxy.servers.filter(({ isDisabled }) => !isDisabled)).toEqual([]);
});
