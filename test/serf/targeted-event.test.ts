// @module-tag ci
// @module-tag needs/serf
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Agent, call, serfUnderTest, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll } from '../harness/processes.ts';

const serf = serfUnderTest();

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-event-'));
});
afterEach(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

test('a targeted event reaches only tserf members, while a query also reaches Serf members', async () => {
  const [web, db, old] = await Promise.all([
    Agent.start(tserf, { node: 'web', tags: { role: 'web' }, flags: eventsTo('web') }),
    Agent.start(tserf, { node: 'db', tags: { role: 'db' }, flags: eventsTo('db') }),
    Agent.start(serf, { node: 'old', tags: { role: 'web' }, flags: eventsTo('old') }),
  ]);
  for (const peer of [db, old]) expect(await peer.join(web)).toMatchObject({ code: 0 });

  // The event is sent through a Serf agent, which only forwards it.
  const event = (...args: readonly string[]) =>
    call(tserf, 'event', `-rpc-addr=${old.rpc}`, ...args);
  const some = await event('-to=role=web', 'some', 'v1');
  expect(await event('-coalesce=false', 'all')).toMatchObject({ code: 0 });
  await eventually(
    () => {
      for (const node of ['web', 'db', 'old']) expect(handledBy(node)).toContain('all');
    },
    { withinMs: 60_000 },
  );

  expect(some).toMatchObject({ code: 0 });
  expect(some.stdout).toContain("Received by 'web'\nNot received by 'old'");
  expect(['web', 'db', 'old'].map(handledBy)).toEqual([
    'user some v1\nuser all\n',
    'user all\n',
    'user all\n',
  ]);

  const asked = await call(tserf, 'query', `-rpc-addr=${old.rpc}`, '-to=name=w.*|old', 'x');
  expect(asked.stdout).toMatch(/^Ack from 'old'$/m);
  expect(asked.stdout).toMatch(/^Ack from 'web'$/m);
  expect(asked.stdout).toContain('Total Acks: 2\n');
});

/** Returns the flags for a handler that records everything except member events. */
function eventsTo(node: string): readonly string[] {
  const script = `echo $SERF_EVENT $SERF_USER_EVENT$SERF_QUERY_NAME $(cat) >>${join(dir, node)}`;
  return [`-event-handler=user,query=${script}`];
}

const handledBy = (node: string) => readFileSync(join(dir, node), 'utf8');
