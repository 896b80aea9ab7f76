import type { Progress } from '@tserf/rollout/protocol';
import { expect, test } from 'vitest';
import { agentWith, node, progress } from './fake-coordinator.js';
import { run } from './run.js';

const shop = ['deploy', 'shop', '1.2'];

function ending(
  state: NonNullable<Progress['migration']>['state'],
  end: Omit<NonNullable<Progress['end']>, 'atMs'>,
) {
  const failed = node('web-1', 'failed', { reason: 'exit status 1', output: 'duplicate column' });
  const running = progress([node('web-1', 'migrating', { phase: 'migrating' })], {
    migration: { node: 'web-1', state: 'running' },
  });
  const ended = progress([failed], {
    migration: { node: 'web-1', state },
    end: { ...end, atMs: 0 },
  });
  return agentWith({ progress: [running, ended] });
}

test('a deploy shows its migration, and says that a later failure has not undone it', async () => {
  const { code, stdout } = await run(
    shop,
    ending('succeeded', { result: 'failed', code: 'node-failed' }),
  );

  expect(stdout).toContain('  web-1: migrating\nMigrated on web-1\n');
  expect(stdout).toContain('The migration of 1.2 has run on web-1, and was not undone.');
  expect(code).toBe(1);
});

test('a migration that fails is shown with its output', async () => {
  const { stdout } = await run(
    shop,
    ending('failed', { result: 'failed', code: 'migration-failed' }),
  );

  expect(stdout).toContain('shop 1.2 failed in its migration; no node has changed\n');
  expect(stdout).toContain('    | duplicate column\n');
});

test('the outcome of an interrupted migration is unknown, also in the JSON', async () => {
  const agent = () => ending('unknown', { result: 'interrupted', code: 'migration-interrupted' });

  const text = await run(shop, agent());
  const json = await run([...shop, '-format=json'], agent());

  expect(text.stdout).toContain('The outcome of the migration on web-1 is unknown');
  expect(JSON.parse(json.stdout)).toMatchObject({
    ok: false,
    code: 'migration_interrupted',
    migration: { node: 'web-1', state: 'unknown' },
  });
});

test.for([
  ['succeeded', 'done', true],
  ['incomplete', 'done', true],
  ['succeeded', 'unchanged', false],
  ['failed', 'done', false],
  ['canceled', 'undone', false],
] as const)(
  'a skipped migration is mentioned only if a change took effect (%s, %s)',
  async ([result, state, isMentioned]) => {
    const ended = progress([node('web-1', state)], {
      migration: { state: 'skipped' },
      end: { result, atMs: 0 },
    });

    const { stdout } = await run(shop, agentWith({ progress: [ended] }));

    expect(/migration was skipped.*-migrate-on=NODE/.test(stdout)).toBe(isMentioned);
  },
);
