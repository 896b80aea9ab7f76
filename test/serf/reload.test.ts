// @module-tag ci
// @module-tag needs/serf
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  Agent,
  type CommandLine,
  call,
  recentOutput,
  serfUnderTest,
  tserf,
} from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll } from '../harness/processes.ts';

const serf = serfUnderTest();

let dir: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'reload-'));
});
afterEach(async () => {
  await killAll();
  await rm(dir, { recursive: true, force: true });
});

/** Reloads valid and invalid configuration files, and returns what the agent prints for each. */
async function reloads(line: CommandLine) {
  const file = join(dir, `${line.kind}.json`);
  await writeFile(file, '{"tags":{"role":"web","zone":"1"}}');
  const agent = await Agent.start(line, { node: line.kind, flags: [`-config-file=${file}`] });
  const tags = async () => (await agent.members())[0]?.tags;
  const messages = () => agent.process.stdout.split('\n').filter((text) => /^==> /.test(text));
  const reload = async (text: string) => {
    const before = messages().length;
    await writeFile(file, text);
    agent.process.signal('SIGHUP');
    await eventually(
      () => expect(messages().length, recentOutput([agent])).toBeGreaterThan(before + 1),
      { withinMs: 60_000 },
    );
    // Any additional messages follow immediately.
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    return messages().slice(before);
  };

  const good = await reload(
    '{"tags":{"role":"db"},"leave_on_terminate":true,"event_handlers":["user=echo $SERF_USER_EVENT"]}',
  );
  await eventually(async () => expect(await tags()).toEqual({ role: 'db' }), {
    withinMs: 60_000,
  });
  await call(line, 'event', '-coalesce=false', `-rpc-addr=${agent.rpc}`, 'deploy');
  await agent.process.printed(/Event 'user' script output: deploy\n/);

  const bad = await reload('{"tags":{"role":"cache"},');
  const handler = await reload('{"tags":{"role":"cache"},"event_handlers":["foo=x"]}');
  expect(await tags()).toEqual({ role: 'db' });

  agent.process.signal('SIGTERM');
  return { good, bad, handler, code: await agent.process.exited };
}

test('tserf applies and rejects the same configuration files as Serf, with the same messages', async () => {
  const [theirs, ours] = await Promise.all([reloads(serf), reloads(tserf)]);

  expect(ours.code).toBe(0);
  expect(theirs.code).toBe(0);
  const withoutFileName = (lines: readonly string[], file: string) =>
    lines.map((text) => text.replaceAll(`${file}.json`, 'FILE'));
  for (const step of ['good', 'bad', 'handler'] as const) {
    const expected = withoutFileName(theirs[step], 'serf');
    const printed = withoutFileName(ours[step], 'tserf');
    expect(printed).toHaveLength(expected.length);
    for (const [index, text] of expected.entries()) {
      // Details of decoding errors can differ.
      const same = /^==> Error decoding '.*?': /.exec(text)?.[0] ?? text;
      expect(printed[index]?.slice(0, same.length)).toBe(same);
    }
  }
});
