import { fakeAgent } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { run } from '../support/terminal.js';

test.each([
  [{}, 0, 'No setting has changed (new plugin code needs a restart)\n', ''],
  [{ applied: ['tags: role=db'], warnings: ['hint'] }, 0, 'tags: role=db\n', 'hint\n'],
  [{ needRestart: ['bind'] }, 2, 'Nothing was applied\n', 'Restart required to apply: bind\n'],
  [{ errors: ['unknown key'] }, 1, 'Nothing was applied\n', 'unknown key\n'],
])('the report %j exits with %d', async (reloadReport, code, stdout, stderr) => {
  const { connect } = fakeAgent({ reloadReport });

  expect(await run(['reload'], { connect })).toEqual({ code, stdout, stderr });
});

test('-format=json prints the whole report', async () => {
  const { connect } = fakeAgent({ reloadReport: { needRestart: ['bind'] } });

  const { stdout } = await run(['reload', '-format=json'], { connect });

  expect(JSON.parse(stdout)).toEqual({
    applied: [],
    need_restart: ['bind'],
    warnings: [],
    errors: [],
  });
});

test('for a Serf agent, it suggests SIGHUP', async () => {
  const { connect } = fakeAgent({ refuse: { reload: 'Unsupported command' } });

  const { code, stdout, stderr } = await run(['reload'], { connect });

  expect(stdout + stderr).toContain('reloads only on SIGHUP');
  expect(code).toBe(1);
});
