import { expect, test } from 'vitest';
import { agentWith, node, progress, succeeded } from './fake-coordinator.js';
import { run } from './run.js';

const restart = ['deploy', 'restart', 'shop'];

test('a restart signs its targets and plan, but not a version proposed by the agent', async () => {
  const done = progress([node('web-1', 'done')], { action: 'restart', end: succeeded });
  const agent = agentWith({ progress: [done] });

  const { code, stdout } = await run([...restart, '-to=role=web', '-batch=2', '-canary=0'], agent);

  expect(agent.sent()).toMatchObject({
    type: 'restart',
    to: { role: 'web' },
    plan: { canary: 0, batch: '2', maxFailures: 0, allowDowntime: false },
  });
  expect(stdout).toContain('Restart of shop succeeded on 1 node\n');
  expect(code).toBe(0);
});

test('a restart that fails says how many nodes have restarted', async () => {
  const nodes = [node('web-1', 'done'), node('web-2', 'failed', { reason: 'not healthy' })];
  const end = { result: 'failed', code: 'node-failed', atMs: 0 } as const;
  const agent = agentWith({ progress: [progress(nodes, { action: 'restart', end })] });

  const { code, stdout } = await run(restart, agent);

  expect(stdout).toMatch(/failed on 1 node; 1 node restarted\n {2}web-2 +failed: not healthy\n$/);
  expect(code).toBe(1);
});

test('restarting an app without a release fails with a distinct code', async () => {
  const agent = agentWith({ turn: [{ status: 'no-release' }] });

  const { code, stdout, stderr } = await run([...restart, '-format=json'], agent);

  expect(JSON.parse(stdout)).toMatchObject({ ok: false, code: 'no_release' });
  expect(stderr).toContain('no live target has a release of shop');
  expect(code).toBe(1);
});
