// @module-tag nightly
// Follows the steps that `tserf plugin new` prints, outside the repository.
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { root } from '../harness/pages.ts';
import { run } from '../harness/processes.ts';

let home: string;
beforeEach(() => {
  home = realpathSync(mkdtempSync(join(tmpdir(), 'tserf-scaffold-')));
});
afterEach(() => rmSync(home, { recursive: true, force: true }));

/** Resolves to the output of a script that must succeed. */
async function shell(script: string): Promise<string> {
  const { code, stdout, stderr } = await run('bash', ['-ec', `cd '${home}'\n${script}`], {
    PATH: [dirname(process.execPath), join(root, 'node_modules/.bin'), process.env['PATH']].join(
      ':',
    ),
    NO_COLOR: '1',
    // Any request for a tserf package fails.
    'npm_config_@tserf:registry': 'http://127.0.0.1:1',
    npm_config_prefix: join(home, 'prefix'),
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
    npm_config_yes: 'true',
    // `npm run --silent` passes its log level on, which would hide the list of `npm pack`.
    npm_config_loglevel: 'notice',
  });
  expect(code, stdout + stderr).toBe(0);
  return stdout + stderr;
}

function savePrintedConfig(steps: string): void {
  const [printed] = / {2}handlers:\n.*\n.*/.exec(steps) ?? [];
  writeFileSync(join(home, 'agent.yaml'), `  bind: 127.0.0.1\n${printed}`);
}

test.each([
  ['ts', '-command'],
  ['js', '-command -javascript'],
])('the printed steps work for %s, and its test can fail', async (extension, flags) => {
  writeFileSync(join(home, 'vitest.config.js'), 'throw new Error("the surrounding project");');
  const steps = await shell(`tserf plugin new ${flags} greeter`);
  savePrintedConfig(steps);

  const npmLines = steps.match(/^ {2}.*npm .*/gm) ?? [];
  expect(await shell(npmLines.join('\n'))).toMatch(/Tests +2 passed/);
  await shell('tserf config check agent.yaml');
  const packed = await shell('npm pack --dry-run ./greeter');
  expect(packed.match(/[\w.]+\.[jt]s$/gm)).toEqual(['commands.js', 'index.js', 'protocol.js']);

  const source = join(home, `greeter/index.${extension}`);
  writeFileSync(source, readFileSync(source, 'utf8').replace('options.greeting', '0'));
  expect(await shell('cd greeter; ! npm test index')).toMatch(/Tests +1 failed/);
});

test('Node.js loads the source, with nothing installed or built', async () => {
  const steps = await shell('tserf plugin new greeter');
  savePrintedConfig(steps);

  expect(steps).toContain('use: ./greeter/index.ts');
  await shell('tserf config check agent.yaml');

  writeFileSync(join(home, 'greeter/protocol.ts'), '\nexport const protocol = ;');
  expect(await shell('! tserf config check agent.yaml')).toContain('protocol.ts:2');

  writeFileSync(join(home, 'greeter/package.json'), '{ "type": "commonjs" }');
  expect(await shell('! tserf config check agent.yaml')).toContain('to .mts');
});
