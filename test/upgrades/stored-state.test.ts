// @module-tag nightly
// @module-tag needs/history
import { execFileSync } from 'node:child_process';
import { chmodSync, globSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll } from '../harness/processes.ts';
import { command, old, PlainNode, patiently, untilAlive, write } from './plain-node.ts';

/*
 * Follows the changelog's steps from 0.1.0 that concern deploys and pushes. What 0.1.0 has signed
 * keeps working, although the same input is now refused. The tests build on each other.
 *
 * The apps have `dir`, so only the command line reads their tserf.yaml.
 */

const dir = mkdtempSync(join(tmpdir(), 'tserf-old-state-'));
const ada = TestKey.make(dir, 'ada');
const web1 = await PlainNode.create(dir, 'web-1');
const web2 = await PlainNode.create(dir, 'web-2', web1);
/** Has the servers' configuration, but `where` doesn't select it. */
const admin = await PlainNode.create(dir, 'admin', web1);

const signed = (line: string, exitCode = 0) => web1.run(`${line} -identity=${ada.path}`, exitCode);

const recipients = `-recipients=${dir}/recipients -known-hosts=/dev/null -new-recipients=accept`;

const racks = '{% for member in members %}{{ member.name }}={{ member.tags.rack }} {% endfor %}';
const byteOrderMark = '\ufeff';

const job = (timezone: string) =>
  `run: sleep 1\njobs: { report: { cron: "@daily", timezone: ${timezone}, run: date } }`;
const city = 'run: sleep 1\nenv: { CITY: Zürich }';

type Files = Readonly<Record<string, string | Buffer>>;

/** Releases that 0.1.0 accepts, by version. `step` has the files that the advice changes. */
const releases: { version: string; files: Files; refusal: RegExp; step: Files }[] = [
  {
    version: 'invisible',
    files: { 'tserf.yaml': 'run: sleep 1\u200b' },
    refusal: /tserf.yaml.*invisible character/,
    step: { 'tserf.yaml': 'run: sleep 1' },
  },
  {
    version: 'dump',
    files: { '.gitignore': 'dump.sql', 'dump.sql': 'SELECT 1;' },
    refusal: /dump.sql/,
    step: { '.tserfignore': 'dump.sql' },
  },
  {
    version: 'backslash',
    files: { '.tserfignore': 'docs\\drafts' },
    refusal: /\.tserfignore.*backslash/s,
    step: { '.tserfignore': 'docs/drafts' },
  },
  {
    version: 'time-zone',
    files: { 'tserf.yaml': job('EST') },
    refusal: /tserf.yaml.*is ambiguous/,
    step: { 'tserf.yaml': job('America/New_York') },
  },
  {
    version: 'latin-1',
    files: { 'tserf.yaml': Buffer.from(city, 'latin1') },
    refusal: /tserf.yaml.*not UTF-8/,
    step: { 'tserf.yaml': city },
  },
];

function configure(node: PlainNode, tags: string): void {
  node.write('srv/reloads', '');
  node.write(
    'etc/handlers.yaml',
    `tags: ${tags}
operators: ${dir}/operators
handlers:
  - use: "@tserf/handlers/deploy"
    where: { role: web }
    with: { apps: { shop: { dir: ${node.dir}/shop } } }
  - use: "@tserf/handlers/config-push"
    where: { role: web }
    with:
      root: ${node.dir}
      quiet_period: 1s
      files:
        - { path: /srv/motd, reload: echo reloaded >> ${node.dir}/srv/reloads }
        - { path: /srv/* }`,
  );
}

/** Deploys a Git checkout with these files. */
function deploy(version: string, files: Files, exitCode = 0): Promise<string> {
  const source = mkdtempSync(join(dir, 'source-'));
  execFileSync('git', ['init', '--quiet', source]);
  for (const [name, content] of Object.entries({ ...files, version }))
    write(join(source, name), content);
  return signed(`deploy shop ${version} ${source}`, exitCode);
}

function pushTemplate(name: string, text: string, exitCode = 0): Promise<string> {
  write(join(dir, name), text);
  return signed(`push ${dir}/${name} -template -path=/srv/${name}`, exitCode);
}

function pushPrivateFile(flags: string): Promise<string> {
  write(join(dir, 'private'), 'for the service');
  chmodSync(join(dir, 'private'), 0o600);
  return signed(`push ${dir}/private ${flags}`);
}

const untilFileIs = (node: PlainNode, path: string, text: string) =>
  eventually(() => expect(node.read(path)).toBe(text), patiently);

const modeOf = (node: PlainNode, path: string) =>
  (statSync(join(node.dir, path)).mode & 0o777).toString(8);

beforeAll(async () => {
  write(join(dir, 'operators'), `ada namespaces="*@tserf" ${ada.line}\n`);
  write(join(dir, 'secrets.env'), 'TOKEN=swordfish');
  configure(web1, '{ role: web, rack: a }');
  configure(web2, '{ role: web, rack: b }');
  configure(admin, '{ role: admin }');
  await Promise.all([web1.start(old), admin.start(old)]);
  await untilAlive([web1, admin]);
});

afterAll(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

test('0.1.0 accepts the releases and the templates', async () => {
  await signed(`secret set shop -env-file=${dir}/secrets.env ${recipients}`);
  for (const { version, files } of releases) await deploy(version, files);
  for (const name of ['upload.jpg', 'scratch.tmp']) web1.write(`shop/current/${name}`, '');
  await pushTemplate('racks', `first: ${racks}`);
  await pushTemplate('racks', `second: ${racks}`);
  await pushTemplate('motd', `${byteOrderMark}Welcome to {{ self.name }}`);
  await pushPrivateFile('-path=/srv/before');

  expect(web1.read('shop/current/version')).toBe('latin-1');
  expect(web1.read('srv/racks')).toBe('second: admin= web-1=a ');
  expect(web1.read('srv/motd')).toBe(`${byteOrderMark}Welcome to web-1`);
  expect(modeOf(web1, 'srv/before')).toBe('644');
});

test('after the upgrade, an agent that is not selected needs entries without `where`', async () => {
  const reports = ['deploy status', 'push status'];
  for (const report of reports) expect(await admin.run(report)).toContain('web-1');

  web1.write('srv/reloads', '');
  for (const node of [web1, admin]) await node.start(tserf);
  await untilAlive([web1, admin]);
  for (const report of reports) expect(await admin.run(report, 1)).toContain('is not for node');

  admin.write(
    'etc/commands.yaml',
    'handlers: [{ use: "@tserf/handlers/deploy" }, { use: "@tserf/handlers/config-push" }]',
  );
  await admin.run('reload');

  for (const report of reports) expect(await admin.run(report)).toContain('web-1');
  // That is why this step comes after the upgrade.
  expect(await command(old, `config check ${admin.dir}/etc`, 1)).toContain('must be the same');
});

test('a template loses its byte order mark, with one reload', async () => {
  await untilFileIs(web1, 'srv/motd', 'Welcome to web-1');
  await untilFileIs(web1, 'srv/reloads', 'reloaded\n');
});

test('the releases of an app with secrets stay readable, until `readable_by` is set', async () => {
  const warning = 'shop has secrets, and every user can read its releases';
  await eventually(async () => expect(await admin.run('status', 1)).toContain(warning), patiently);
  expect(modeOf(web1, 'shop/current')).toBe('755');

  // `discard` takes effect when later deploys prune these releases.
  for (const node of [web1, web2])
    node.edit('etc/handlers.yaml', 'shop: {', 'shop: { readable_by: app, discard: ["*.tmp"],');
  await web1.run('reload');
  await signed('deploy restart shop');

  for (const { version } of releases) expect(modeOf(web1, `shop/releases/${version}`)).toBe('700');
  await eventually(() => admin.run('status'), patiently);
});

test('a new node gets what 0.1.0 has signed, and the templates follow the members', async () => {
  await web2.start(tserf);
  await untilAlive([web1, web2, admin]);
  await signed(`secret grant shop ${recipients}`);

  await untilFileIs(web2, 'shop/current/version', 'latin-1');
  await untilFileIs(web2, 'srv/motd', 'Welcome to web-2');
  for (const node of [web1, web2])
    await untilFileIs(node, 'srv/racks', 'second: admin= web-1=a web-2=b ');
  expect(web1.read('srv/reloads')).toBe('reloaded\n');
});

test('both nodes roll back to what 0.1.0 has signed', async () => {
  await signed('deploy rollback shop time-zone');
  const advice = await signed('push rollback /srv/racks', 1);
  await signed(`${advice.match(/push rollback \S+ [0-9a-f]{8}/)}`);

  for (const node of [web1, web2]) {
    expect(node.read('shop/current/version')).toBe('time-zone');
    expect(node.read('srv/racks')).toBe('first: admin= web-1=a web-2=b ');
  }
});

test.for(releases)(
  'the source of the release $version is refused, until the step is taken',
  async ({ version, files, refusal, step }) => {
    expect(await deploy(`${version}-2`, files, 1)).toMatch(refusal);

    await deploy(`${version}-2`, { ...files, ...step });

    for (const node of [web1, web2]) expect(node.read('shop/current/version')).toBe(`${version}-2`);
  },
);

test('what the app wrote into a pruned release is kept, unless `discard` lists it', async () => {
  const kept = () => globSync(`${web1.dir}/shop/set-aside/*/*`).map((path) => basename(path));

  await eventually(() => expect(kept()).toEqual(['upload.jpg']), patiently);
});

test('a template that prints a missing tag is refused, until it has a default', async () => {
  expect(await pushTemplate('racks', `third: ${racks}`, 1)).toMatch(/rack.*default/s);

  await pushTemplate('racks', `third: ${racks.replace('tags.rack', 'tags.rack | default: ""')}`);

  expect(web1.read('srv/racks')).toBe('third: admin= web-1=a web-2=b ');
});

test('a private file stays private at a new path, unless the push has -mode', async () => {
  await pushPrivateFile('-path=/srv/after');
  await pushPrivateFile('-path=/srv/advised -mode=644');

  expect(modeOf(web1, 'srv/after')).toBe('600');
  expect(modeOf(web1, 'srv/advised')).toBe('644');
  expect(modeOf(web2, 'srv/before')).toBe('644');
});
