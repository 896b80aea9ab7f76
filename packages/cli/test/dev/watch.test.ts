import { appendFileSync, mkdirSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { SourceFiles } from '../../src/dev/watch.js';

const project = {
  'agent.yaml': 'handlers: [{ use: ./src/index.ts }, { use: ./planned.ts }]',
  'package.json': '{ "imports": { "#alias": "./alias.js" } }',
  'src/index.ts': `
    import 'library';
    import '#alias';
    import { appendFile } from 'node:fs/promises';
    export * from "../lib/text.ts";
    await import('./lazy.cjs');
    readFile(new URL('template.txt', import.meta.url));
    readFile(new URL('state.json', import.meta.url));
    writeFile(new URL('state.json', import.meta.url));
    join(import.meta.dirname, 'job.ts');
    appendFile('./events.log');`,
  'lib/text.ts': "import '../src/index.ts'; import './deep.ts'; a syntax error",
  'lib/deep.ts': '',
  'src/lazy.cjs': "require('./data')",
  'src/data.json': '{}',
  'alias.js': '',
  'node_modules/library/index.js': '',
};

test.each([
  ['agent.yaml', true],
  ['planned.ts', true],
  ['src/index.ts', true],
  ['lib/deep.ts', true],
  ['src/data.json', true],
  ['src/template.txt', true],
  ['src/job.ts', true],
  ['alias.js', true],
  ['src/state.json', false],
  ['src/events.log', false],
  ['src/index.test.ts', false],
  ['node_modules/library/index.js', false],
])('a change to %s restarts the agents: %s', async (name, isWatched) => {
  const dir = realpathSync(mkdtempSync(join(tmpdir(), 'tserf-')));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const [path, text] of Object.entries(project)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    appendFileSync(join(dir, path), text);
  }
  const files = await SourceFiles.find({ type: 'file', path: join(dir, 'agent.yaml') });

  appendFileSync(join(dir, name), '\n');

  expect(await files.changed(AbortSignal.timeout(1))).toBe(isWatched ? join(dir, name) : undefined);
});
