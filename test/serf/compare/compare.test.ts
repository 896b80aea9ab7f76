// @module-tag ci
// @module-tag needs/serf
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { call, tserf } from '../../harness/agents.ts';
import { killAll } from '../../harness/processes.ts';
import { titled } from '../output/run-case.ts';
import { guardedCases, plainCases } from './cases.ts';
import {
  eventBlocks,
  expectSame,
  expectSameInTurn,
  interrupt,
  kinds,
  serf,
  start,
  startMonitor,
} from './same-output.ts';
import { type Stage, setStage } from './stage.ts';

/*
 * Each command has the same output and exit code in tserf and Serf, with a Serf agent and with a
 * tserf agent. normal-form.ts defines the permitted differences.
 */

let stage: Stage;

beforeAll(async () => {
  stage = await setStage(serf);
});

afterAll(async () => {
  await killAll();
  stage.tearDown();
});

describe('an agent that fails to start', () => {
  test('its ports are in use', async () => {
    const { gossip, rpc } = stage.plain.serf;
    await expectSame({ args: ['agent', `-bind=${gossip}`], noAddress: true, form: 'hinted' });
    await expectSame({
      args: ['agent', '-bind=127.0.0.1:0', `-rpc-addr=${rpc}`],
      noAddress: true,
      form: 'hinted',
    });
  });
});

describe.each(kinds)('commands for a %s agent that requires a token', (kind) => {
  test.concurrent.each(guardedCases.map(titled))('%s', async (_title, one) => {
    await expectSame(one, stage.guarded[kind]);
  });
});

describe.each(kinds)('read-only commands for a %s agent', (kind) => {
  test.concurrent.each(plainCases.map(titled))('%s', async (_title, one) => {
    await expectSame(one, stage.plain[kind]);
  });
});

describe.each(kinds)('commands that change the state of a %s agent', (kind) => {
  test.each<[string, readonly string[]]>([
    ['set', ['-set', 'a=b=c', '-set=e=', '-set', 'ü=ö']],
    ['set and delete', ['-set', 'a=2', '-delete', 'a', '-delete=e', '-delete=nosuch']],
    ['delete', ['-delete=a', '-delete', 'ü']],
    ['a value above the size limit', ['-set', `x=${'y'.repeat(600)}`]],
    ['a name above the size limit', ['-set', `${'y'.repeat(600)}=`]],
  ])('tags: %s', async (_title, args) => {
    const agent = stage.plain[kind];

    await expectSameInTurn(['tags', ...args], agent);

    await expectSameInTurn(['members', '-format=json', `-name=${agent.node}`], agent);
  });

  test('join: all or some of the addresses are reachable', async () => {
    const { serf: one, tserf: other } = stage.plain;

    await expectSameInTurn(['join', one.gossip, other.gossip], stage.plain[kind]);
    await expectSameInTurn(['join', '-replay', '127.0.0.1:1', one.gossip], stage.plain[kind]);
    await expectSameInTurn(['join', '-replay=false', one.gossip], stage.plain[kind]);
  });
});

describe.each(kinds)('commands that are interrupted or fail, with a %s agent', (kind) => {
  test('monitor: events, then Ctrl-C', async () => {
    const agent = stage.plain[kind];
    const monitors = await Promise.all([serf, tserf].map((line) => startMonitor(line, agent)));

    await call(serf, 'event', `-rpc-addr=${agent.rpc}`, '-coalesce=false', 'bytes', 'ü<&>\n');
    await call(serf, 'event', `-rpc-addr=${agent.rpc}`, '-coalesce=false', 'none');
    await call(serf, 'query', `-rpc-addr=${agent.rpc}`, '-timeout=200ms', 'asked', '');
    await Promise.all(monitors.map((monitor) => monitor.printed(/"asked"/)));
    const ends = await Promise.all(monitors.map((monitor) => interrupt(monitor)));

    const [theirs, ours] = ends.map(({ code, stdout, stderr }) => ({
      code,
      stderr,
      events: eventBlocks(stdout).slice(-3),
    }));
    expect(theirs?.events).toHaveLength(3);
    // Serf 0.9.4 treats an empty payload as missing (protocol/rpc §17).
    const isTreatedAsMissing = theirs?.events.some((event) => event.includes('[]byte(nil)'));
    const events = ours?.events.map((event) =>
      isTreatedAsMissing ? event.replace('[]byte{}', '[]byte(nil)') : event,
    );
    expect({ ...ours, events }).toEqual(theirs);
  });

  test('query and reachability: Ctrl-C', async () => {
    const lines: readonly string[][] = [
      ['query', '-timeout=1h', 'x'],
      ['query', '-timeout=1h', '-format=json', 'silent'],
      ['reachability'],
    ];
    for (const args of lines) {
      const ends = await Promise.all(
        [serf, tserf].map(async (line) => {
          const agent = stage.guarded[kind];
          const isSilent = args.includes('silent');
          const own = isSilent ? [...args.slice(0, -1), `silent-${line.kind}`] : args;
          const running = start(line, agent, ...withToken(own));
          // With -format=json, the command prints nothing until the query finishes.
          if (isSilent) await agent.process.printed(new RegExp(`query: silent-${line.kind}`));
          else await running.printed(/Ack from|Starting/);
          return interrupt(running);
        }),
      );
      expect(ends[1], args.join(' ')).toEqual(ends[0]);
    }
  });
});

function withToken([name = '', ...rest]: readonly string[]): string[] {
  return [name, '-rpc-auth=s3cret', ...rest];
}
