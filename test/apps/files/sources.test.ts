// @module-tag nightly
// @module-tag needs/build-tools
import { mkdtempSync, readlinkSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { pnpmPath } from '../../../tools/test/components.mjs';
import { Target } from './target.ts';
import { readTree, shell, writeTree } from './trees.ts';

/*
 * Deploys the output of real build tools. Each source goes to a new node, which can't reuse
 * anything from an earlier release.
 */

test('a pnpm tree runs, as a directory and as archives', async () => {
  const dir = temporaryDir();
  // Identical files become hard links to one file in pnpm's store.
  const license = 'Use it as you like.\n';
  writeTree(dir, {
    'words/package/package.json': JSON.stringify({ name: '@shop/words', version: '1.0.0' }),
    'words/package/index.js': "module.exports = 'hello';",
    'words/package/LICENSE': license,
    'greet/package/package.json': JSON.stringify({
      name: 'greet',
      version: '1.0.0',
      bin: 'index.js',
      dependencies: { '@shop/words': '1.0.0' },
    }),
    'greet/package/index.js': "#!/usr/bin/env node\nconsole.log(require('@shop/words'));",
    'greet/package/LICENSE': license,
    'app/package.json': JSON.stringify({
      dependencies: { greet: 'file:../greet.tgz' },
      pnpm: { overrides: { '@shop/words': 'file:../words.tgz' } },
    }),
  });
  await shell(
    dir,
    `for name in words greet; do tar -czf $name.tgz -C $name package; done
    cd app; ${pnpmPath} install --offline --store-dir=../store --package-import-method=hardlink
    cd ..; tar -czf app.tar.gz -C app .; zip -qry app.zip app`,
  );
  expect(await shell(dir, 'tar -tvf app.tar.gz')).toContain('LICENSE link to');

  for (const source of ['app', 'app.tar.gz', 'app.zip']) {
    const { target } = await deployed(join(dir, source));

    expect(readTree(target.current), source).toEqual(readTree(join(dir, 'app')));
    expect(await shell(target.current, 'node_modules/.bin/greet')).toBe('hello\n');
    await target.verified('deploy');
    await target.kill();
  }
});

test('a Python venv runs without drift, as a directory and as an archive', async () => {
  const dir = temporaryDir();
  await shell(dir, 'python3 -m venv app/venv; tar -cf app.tar -C app .');
  const built = readTree(join(dir, 'app'));
  const interpreter = readlinkSync(join(dir, 'app/venv/bin/python3'));

  for (const source of ['app', 'app.tar']) {
    const { target } = await deployed(join(dir, source), { links: [interpreter] });
    expect(readTree(target.current), source).toEqual(built);

    const pip = 'env -u PYTHONDONTWRITEBYTECODE venv/bin/python -m pip --version';
    expect(await shell(target.current, pip)).toContain(`from ${target.appDir}/`);
    // The files have new mtimes, so Python has recompiled them.
    expect(readTree(target.current)).not.toEqual(built);
    await target.verified('deploy');
    await target.kill();
  }
});

test('a venv is refused unless its interpreter is in `links`', async () => {
  const dir = temporaryDir();
  await shell(dir, 'python3 -m venv --without-pip venv');
  const target = await started({});

  const { code, stdout } = await target.attempt('deploy', 'shop', '1', dir);

  expect(code).toBe(1);
  expect(stdout).toContain(readlinkSync(join(dir, 'venv/bin/python3')));
});

test("a Git checkout and GitHub's archives of it produce the same release", async () => {
  const dir = temporaryDir();
  const checkout = writeTree(join(dir, 'shop'), {
    '.github/workflows/ci.yml': 'on: push\n',
    'bin/start': '#!/bin/sh\necho started\n',
    'docs/Übersicht café.md': 'not ASCII\n',
    [`src/${'long-'.repeat(30)}name.js`]: 'too long for a tar header\n',
  });
  await shell(checkout, 'chmod +x bin/start; ln -s bin/start start');
  const committed = readTree(checkout);
  await shell(
    checkout,
    `git init -q; git add .; git -c user.name=Ada -c user.email=ada@example.com commit -qm First
    for format in tar.gz zip; do git archive --prefix=shop-9f3c/ -o ../shop.$format HEAD; done`,
  );

  for (const source of ['shop', 'shop.tar.gz', 'shop.zip']) {
    const { target, stderr } = await deployed(join(dir, source));

    expect(readTree(target.current), source).toEqual(committed);
    expect(await shell(target.current, './start')).toBe('started\n');
    expect(stderr.includes('Stripped the top-level directory shop-9f3c/')).toBe(source !== 'shop');
    await target.kill();
  }
});

async function deployed(source: string, app: object = {}) {
  const target = await started(app);
  const { stderr } = await target.change('deploy', 'shop', '1', source);
  return { target, stderr };
}

async function started(app: object): Promise<Target> {
  const target = new Target(app);
  onTestFinished(() => target.close());
  await target.start();
  return target;
}

function temporaryDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-source-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}
