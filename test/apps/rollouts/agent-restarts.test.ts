// @module-tag nightly
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { generous, Site } from '../../harness/site.ts';

let site: Site;
beforeEach(() => {
  site = new Site();
});
afterEach(() => site.tearDown());

test('a command that restarts the agent runs once', async () => {
  const path = '/agent.yaml';
  const reload = 'echo reload >> {}.log; touch "$TSERF_RESTART_MARKER"; kill -INT $PPID; sleep 60';
  await site.start(['web-1', 'web-2'], { files: [{ path, reload }] });
  const restarted = site.agent('web-2').process.exited.then(() => site.start(['web-2']));

  await site.push('web-1', path, 'new', '-to=name=web-2');
  await restarted;

  const status = await site.run('web-1', 'push', 'status', path);
  expect(status.result[0].nodes).toMatchObject([{ name: 'web-2', current: true }]);
  expect(readFileSync(join(site.dir, 'web-2', 'agent.yaml.log'), 'utf8')).toBe('reload\n');
});

test('a command that a stop has killed runs again, and cancel kills it for good', async () => {
  const path = '/app.conf';
  const reload = 'trap "exit 0" TERM; cat {} >> {}.log; if grep -q hangs {}; then sleep 600; fi';
  const log = () => readFileSync(join(site.dir, 'web-1', 'app.conf.log'), 'utf8');
  await site.start(['web-1'], { files: [{ path, reload }] });
  await site.push('web-1', path, 'old ');
  const pushing = expect(site.push('web-1', path, 'hangs ')).rejects.toThrow();
  await eventually(() => expect(log()).toBe('old hangs '), generous);

  site.agent('web-1').process.signal('SIGINT');
  await site.agent('web-1').process.exited;
  await site.start(['web-1']);
  await eventually(() => expect(log()).toBe('old hangs hangs '), generous);

  await eventually(
    async () => expect(await site.run('web-1', 'push', 'cancel', path)).toMatchObject({ code: 0 }),
    generous,
  );
  expect(log()).toBe('old hangs hangs old ');
  await pushing;
});

test('an agent that missed a deploy shows the correct status as soon as it starts', async () => {
  await site.start(['web-1', 'web-2']);
  await site.deploy('web-1', '1.0', '-canary=0', '-batch=2');
  await site.agent('web-2').kill();
  await site.deploy('web-1', '1.1', '-allow-downtime');

  await site.start(['web-2']);
  const { result } = await site.run('web-2', 'deploy', 'status', 'shop');

  expect(result[0].nodes).toMatchObject([
    { name: 'web-1', version: '1.1', desired: '1.1', current: true },
    { name: 'web-2', desired: '1.1' },
  ]);
});
