// @module-tag nightly
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { generous, Site } from '../../harness/site.ts';

const site = new Site();
afterAll(() => site.tearDown());

const migrations = join(site.dir, 'migrations');
const gate = join(site.dir, 'gate');

/** The migration of the `slow` release exceeds its timeout. */
const commands = {
  migrate: `basename "$PWD" >> ${migrations}; case "$PWD" in *slow) sleep 600;; esac`,
  command_timeout: '15s',
};

test('a version migrates once, a restart keeps it, and a new node starts it after its files', async () => {
  await site.start(['web-1', 'web-2'], { commands, profile: 'lan' });
  const restart = () => site.run('web-1', 'deploy', 'restart', 'shop');
  expect(await restart()).toMatchObject({ code: 1, result: { code: 'no_release' } });

  await site.deploy('web-1', '1');
  await site.push('web-1', '/greeting', 'pushed');
  expect(await restart()).toMatchObject({ code: 0, result: { action: 'restart', version: null } });
  const slow = await site.run('web-1', 'deploy', 'shop', 'slow', site.writeRelease('slow'));
  expect(slow, site.report(slow)).toMatchObject({
    code: 1,
    result: { code: 'migration_interrupted', migration: { state: 'unknown' } },
  });

  // The file is slow to install on the new node, and its reload fails because nothing is running
  // yet.
  const validate = `until [ -e ${gate} ]; do sleep 0.2; done`;
  await site.start(['web-3'], {
    commands,
    profile: 'lan',
    greeting: { validate, reload: 'false' },
  });
  await eventually(async () => {
    const { result } = await site.run('web-1', 'deploy', 'status', 'shop');
    expect(result[0].nodes[2]).toMatchObject({ version: null, problem: 'waiting for /greeting' });
  }, generous);
  expect(existsSync(join(site.dir, 'web-3', 'pid'))).toBe(false);
  writeFileSync(gate, '');

  await site.serves('1 pushed', 'web-1', 'web-2', 'web-3');
  expect(readFileSync(migrations, 'utf8')).toBe('1\nslow\n');

  const again = await site.run('web-1', 'deploy', 'shop', '1', '-migrate-on=web-2');
  expect(again, site.report(again)).toMatchObject({
    code: 0,
    result: { migration: { node: 'web-2' } },
  });
  expect(readFileSync(migrations, 'utf8')).toBe('1\nslow\n1\n');
});
