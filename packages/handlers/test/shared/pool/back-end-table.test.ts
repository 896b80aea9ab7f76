import { testMember } from '@tserf/agent/testing';
import { expect, test } from 'vitest';
import { BackEndTable } from '../../../src/shared/pool/back-end-table.js';

type Status = 'alive' | 'left' | 'failed';

const options = { select: { role: 'web' }, port: 80, weight: 'weight', max_loss: 0.5 };

/** Creates members web-1, web-2, … with these states, each with its own address. */
function members(...states: readonly Status[]) {
  return states.map((status, index) =>
    testMember({
      name: `web-${index + 1}`,
      address: `10.0.0.${index + 1}`,
      tags: { role: 'web' },
      status,
    }),
  );
}

function names({ backEnds }: ReturnType<BackEndTable['update']>): string[] {
  return backEnds.map(({ name }) => name);
}

test('contains the members that can serve, sorted by name', () => {
  const table = new BackEndTable({ ...options, port: 'http' });
  const web = { role: 'web', http: '8080' };

  const pool = table.update(
    [
      testMember({ name: 'web-2', address: '10.0.0.2', tags: { ...web, weight: '5' } }),
      testMember({ name: 'web-1', address: '10.0.0.1', tags: web }),
      testMember({ name: 'resting', address: '10.0.0.4', tags: { ...web, weight: '0' } }),
      testMember({ name: 'deploying', address: '10.0.0.5', tags: { ...web, drain: 'true' } }),
    ],
    0,
  );

  expect(pool.backEnds).toEqual([
    { name: 'web-1', host: '10.0.0.1', port: 8080, weight: 1 },
    { name: 'web-2', host: '10.0.0.2', port: 8080, weight: 5 },
  ]);
  expect(pool.problems).toEqual([]);
});

test('omits and reports members with invalid tags or a duplicate address', () => {
  const table = new BackEndTable({ ...options, port: 'http' });
  const member = (name: string, host: string, tags: Record<string, string>) =>
    testMember({ name, address: host, tags: { role: 'web', ...tags } });

  const pool = table.update(
    [
      member('a', '10.0.0.1', { http: '80' }),
      member('b', '10.0.0.1', { http: '80' }),
      member('c', '10.0.0.2', {}),
      member('d', '10.0.0.3', { http: '80; rm' }),
      member('e', '10.0.0.4', { http: '80', weight: '257' }),
    ],
    0,
  );

  expect(names(pool)).toEqual(['a']);
  expect(pool.problems).toEqual([
    "c has no tag 'http'",
    'd has an invalid tag http="80; rm" (expected a number from 1 to 65535)',
    'e has an invalid tag weight="257" (expected a number from 0 to 256)',
    'b is ignored: a has the same address, 10.0.0.1:80',
  ]);
});

test('removes members that leave or fail, and adds them when they return', () => {
  const table = new BackEndTable(options);
  table.update(members('alive', 'alive', 'alive', 'alive'), 0);

  let pool = table.update(members('left', 'alive', 'failed', 'alive'), 1);
  expect(names(pool)).toEqual(['web-2', 'web-4']);

  pool = table.update(members('alive', 'alive', 'alive', 'alive'), 2);
  expect(names(pool)).toEqual(['web-1', 'web-2', 'web-3', 'web-4']);
});

test('keeps failed members when most fail within a minute, even one after another', () => {
  const table = new BackEndTable(options);
  table.update(members('alive', 'alive', 'alive', 'alive'), 0);

  let pool = table.update(members('failed', 'failed', 'alive', 'alive'), 10_000);
  expect(names(pool)).toEqual(['web-3', 'web-4']);

  pool = table.update(members('failed', 'failed', 'failed', 'alive'), 20_000);
  expect(names(pool)).toEqual(['web-1', 'web-2', 'web-3', 'web-4']);
  expect(pool.problems).toEqual([expect.stringMatching(/^3 of 4 servers failed at the same time/)]);

  // They stay until enough of them are back, or until an operator says that they are gone.
  pool = table.update(members('failed', 'failed', 'failed', 'alive'), 9_000_000);
  expect(names(pool)).toHaveLength(4);
  pool = table.update(members('failed', 'left', 'alive', 'alive'), 9_000_001);
  expect(names(pool)).toEqual(['web-3', 'web-4']);
  expect(pool.problems).toEqual([]);
});

test('a member whose service is down leaves the pool, unless it is down on all members', () => {
  const select = { role: 'web' };
  const update = (table: BackEndTable, ...down: string[]) =>
    table.update(
      down.map((down, index) =>
        testMember({ name: `web-${index}`, address: `10.0.0.${index}`, tags: { ...select, down } }),
      ),
      0,
    );
  const [byRole, byOption] = [{}, { service: 'shop' }].map(
    (option) => new BackEndTable({ ...options, ...option }),
  ) as [BackEndTable, BackEndTable];

  for (const table of [byRole, byOption]) update(table, '', '', '');
  const pools = [byRole, byOption].map((table) => update(table, 'redis,web', '', 'shop'));
  expect(pools.map(names)).toEqual([
    ['web-1', 'web-2'],
    ['web-0', 'web-1'],
  ]);
  expect(pools[0]?.problems).toEqual([]);

  expect(names(update(byRole, 'web', 'web', ''))).toEqual(['web-2']);

  const pool = update(byRole, 'web', 'web', 'web');
  expect(names(pool)).toEqual(['web-0', 'web-1', 'web-2']);
  expect(pool.problems).toEqual([]);

  expect(names(update(byRole, '', 'web', ''))).toEqual(['web-0', 'web-2']);
});

test('members that failed long ago do not count', () => {
  const table = new BackEndTable(options);
  table.update(members('alive', 'alive', 'alive', 'alive'), 0);
  table.update(members('failed', 'failed', 'alive', 'alive'), 1);

  const pool = table.update(members('failed', 'failed', 'failed', 'alive'), 100_000);

  expect(names(pool)).toEqual(['web-4']);
});

test('keeps the last servers when no member is left', () => {
  const table = new BackEndTable(options);
  let pool = table.update([], 0);
  expect(pool.problems).toEqual(['no live member with role=web can serve']);
  table.update(members('alive', 'alive'), 1);
  table.update(members('left', 'alive'), 2);

  pool = table.update(members('left', 'left'), 3);

  expect(names(pool)).toEqual(['web-2']);
  expect(pool.problems).toEqual([]);
  expect(table.update(tagged({ down: 'web' }), 4).problems).toEqual([
    'no live member with role=web can serve; keeping the last known servers in the pool',
  ]);
});

/** Creates live members web-1, web-2, … with these additional tags. */
function tagged(...tags: readonly Record<string, string>[]) {
  return members(...tags.map(() => 'alive' as const)).map((member, index) => ({
    ...member,
    tags: { ...member.tags, ...tags[index] },
  }));
}

test.each([
  ['shop', ['blog', 'blog,shop', 'true', 'false'], ['web-1', 'web-4']],
  [undefined, ['blog', 'shop', 'true', 'false'], ['web-4']],
  [undefined, ['new', 'new,shop', 'true', 'new'], ['web-1', 'web-4']],
])('a pool with the service %s and the drain tags %j contains %j', (service, drains, expected) => {
  const table = new BackEndTable({ ...options, service });

  const pool = table.update(tagged(...drains.map((drain) => ({ drain }))), 0);

  expect(names(pool)).toEqual(expected);
});

test('max_loss does not keep a server that is drained as well as down', () => {
  const table = new BackEndTable({ ...options, service: 'shop', max_loss: 0 });
  table.update(tagged({}, {}, {}), 0);

  const down = { down: 'shop' };
  const pool = table.update(tagged(down, down, { ...down, drain: 'shop' }), 1);

  expect(names(pool)).toEqual(['web-1', 'web-2']);
});

test('removes a member whose tags have no room to say which of its services are down', () => {
  const pool = new BackEndTable(options).update(tagged({ down: '*' }, {}), 0);

  expect(names(pool)).toEqual(['web-2']);
});
