import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { agentWith } from '../rollout-commands/fake-coordinator.js';
import { run } from '../rollout-commands/run.js';
import { testDir, writeTree } from '../shared/files.js';

const sqlite = 'SQLite format 3\0';

/** Creates a checkout that ignores all of `texts`, unless they are `tracked`. */
function checkout(texts: Record<string, string>, tracked: string[] = [], dir = testDir()) {
  const tops = Object.keys(texts).map((path) => `/${path.split('/')[0]}\n`);
  writeTree(dir, { 'index.html': 'hello', '.gitignore': tops.join(''), ...texts });
  execFileSync('git', ['init', '--quiet'], { cwd: dir });
  execFileSync('git', ['add', '--force', 'index.html', ...tracked], { cwd: dir });
  return dir;
}

async function deploy(dir: string) {
  const agent = agentWith();
  const { code, stdout, stderr } = await run(['deploy', 'shop', '1', dir], agent);
  return { code, output: stdout + stderr, isSent: agent.inputOf('stage') !== undefined };
}

const sent = expect.objectContaining({ code: 0, isSent: true });
const refusal = (text: string) => ({
  code: 1,
  output: expect.stringContaining(text),
  isSent: false,
});

test.for([
  ['dump.sql', 'a database dump', 'x'.repeat(100_000)],
  ['backups/2024-05-01.SQL.gz', 'a database dump'],
  ['dump.sql.2027-01-01', 'a database dump'],
  ['dump.sql~', 'a database dump'],
  ['backups/db-dump.tar.gz', 'a database dump'],
  ['backups/prod-db.bak', 'a database dump'],
  ['host-2027.psql', 'a database dump'],
  ['db.sqlite3.backup', 'a database'],
  ['config/prod.secret.exs', 'a file of secrets'],
  ['test/prod.dump', 'a database dump'],
  ['migration/prod-dump.sql', 'a database dump'],
  [':odd [1].sql', 'a database dump'],
  ['storage/development.sqlite3', 'a database'],
  ['app.db', 'a database', sqlite],
  ['secrets.yml', 'a file of secrets'],
  ['prod.auto.tfvars', 'a file of secrets'],
  ['terraform.tfstate', "Terraform's state"],
  ['build/terraform.tfstate.backup', "Terraform's state"],
])('an ignored %s is refused as %s', async ([path = '', kind, text = 'x']) => {
  const dir = checkout({ [path]: text });
  writeTree(dir, { '.git/info/exclude': '*odd*' });

  expect(await deploy(dir)).toEqual(refusal(`${path} looks like ${kind}, and Git ignores it`));
});

test('build output, dependencies and tracked files are sent', async () => {
  const tracked = ['seed.sql', 'secrets.yml'];
  const paths = [
    ...tracked,
    'shop',
    'dist/queries/users.sql',
    'dist/search.sqlite',
    'node_modules/a/dump.sql',
    'vendor/a/secrets.yml',
    '.mypy_cache/3.14/secrets.data.json',
    'gen/migrations/001.sql',
    'gen/migrations/002_add_backup_codes.sql',
    'schema.sql',
    'GeoIP.db',
    'assets.tar.gz',
    'env/lib/python3.15/secrets.py',
  ];
  const dir = checkout(Object.fromEntries(paths.map((path) => [path, 'x'])), tracked);
  writeTree(dir, { 'not-yet-added.sql': 'x' });

  expect(await deploy(dir)).toEqual(sent);
});

test('a source that Git ignores as a whole is build output, but any other subdirectory is not', async () => {
  const dir = checkout({ 'staged/users.sql': 'x' });
  writeTree(dir, { 'api/lib/dump.sql': 'x', 'api/.gitignore': '*.sql' });

  expect(await deploy(join(dir, 'staged'))).toEqual(sent);
  expect(await deploy(join(dir, 'api'))).toEqual(refusal('lib/dump.sql looks like'));
});

test('a nested checkout has its own index and rules', async () => {
  const dir = checkout({ 'theme/seed.sql': 'x' });
  checkout({ 'seed.sql': 'x' }, ['seed.sql'], join(dir, 'theme'));
  expect(await deploy(dir)).toEqual(sent);

  checkout({ 'dump.sql': 'x' }, [], join(dir, 'theme'));
  expect(await deploy(dir)).toEqual(refusal('theme/dump.sql looks like'));
});

test('.tserfignore leaves a file out, or sends it anyway', async () => {
  const dir = checkout({ 'dump.sql': 'x', 'secrets.yml': 'x' });
  writeTree(dir, { '.tserfignore': 'dump.sql\n!/secrets.yml\n' });

  expect(await deploy(dir)).toEqual(sent);
});

test('if Git fails, a dump is refused, and other SQL is sent with a warning', async () => {
  const dir = testDir();
  writeTree(dir, { '.git': 'gitdir: missing', 'seed.sql': 'x' });
  expect(await deploy(dir)).toMatchObject({ code: 0, output: expect.stringContaining('seed.sql') });

  writeTree(dir, { 'dump.sql': 'x' });
  expect(await deploy(dir)).toEqual(refusal('and Git may ignore it (fatal: not a git repository'));
});
