// @module-tag nightly
// @module-tag needs/debian-servers
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { buildRelease, caddyCa } from '../harness/debian-servers.ts';
import {
  type Answer,
  guidePlatform,
  type Machine,
  Site,
  type Step,
  siteName,
  stepsOf,
} from '../harness/debian-site.ts';
import { eventually } from '../harness/eventually.ts';
import { blocksOf, root } from '../harness/pages.ts';
import { Visitors } from '../harness/visitors.ts';
import { confirmRecipients, passwordSteps } from './notes-site.ts';

/*
 * Follows the tutorial on a laptop that has this clone, while visitors use the app. No request may
 * fail. Each test builds on the previous one.
 */

const page = 'docs/guides/one-server.md';
const servers: readonly Machine[] = ['web-1', 'web-2', 'web-3'];
const patiently = { withinMs: 600_000, everyMs: 1_000 };

let site: Site;
let visitors: Visitors;

beforeAll(async () => {
  await buildRelease();
  site = new Site({ ...guidePlatform(), volumes: [`${root}:/opt/clone`] }, 'web-1');
  site.replacements.set(
    `${siteName}: notes`,
    `${siteName}: { service: notes, directives: tls internal }`,
  );
  for (const [index, server] of servers.entries())
    site.replacements.set(`203.0.113.${11 + index}`, site.address(server));
  await site.add('laptop');
  await site.run(
    'laptop',
    `apt-get install -qy libatomic1
    dpkg-deb --fsys-tarfile /dist/tserf-${process.arch}.deb |
      tar -xC /usr/local/bin --strip-components=4 ./usr/lib/tserf/node
    ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
    echo 'StrictHostKeyChecking accept-new' > ~/.ssh/config`,
  );
  await site.addSshServer('web-1');
});

afterEach(async () => {
  await visitors?.settle();
  expect(visitors?.failures.splice(0) ?? []).toEqual([]);
});

afterAll(async () => {
  await visitors?.stop();
  site.remove();
});

test("the page shows the app's real definition", () => {
  const shown = blocksOf(page).find(({ language }) => language === 'tserf.yaml');

  expect(shown?.text).toContain(readFileSync(join(root, 'examples/notes/tserf.yaml'), 'utf8'));
});

test('an empty server serves the app over HTTPS', async () => {
  await site.run(
    'laptop',
    `cd /opt/clone\n${step('Get the app').commands}\necho "PATH=$PATH; cd $PWD" > ~/terminal`,
  );
  for (const { language, text } of blocksOf(page)) {
    const path = /^# (.*)/.exec(text)?.[1];
    if (language === 'yaml') await run(`install -Dm644 /dev/stdin ${path} <<'END'\n${text}END`);
  }

  await follow(step('Set up the server'));
  const url = await follow(step('The database'));
  const prompts = await follow(step('The database', 1), [
    confirmRecipients,
    [/DATABASE_URL.*: /, url],
  ]);
  expect(prompts).toMatch(/known host .* web-1/);
  const ca = await site.run('web-1', `cat ${caddyCa}`);
  await run(`echo '${ca}' >> /etc/ssl/certs/ca-certificates.crt`);
  await follow(step('Go live'));

  visitors = new Visitors(site.address('web-1'), ca);
  await expectServing('1.0');
});

test('a deploy migrates the database and moves the visitors', async () => {
  await follow(step('Deploy a change'));

  await expectServing('1.1');
  expect(await sql('select version_num from alembic_version')).toBe('2');
});

test('a broken release fails, and the previous one keeps serving', async () => {
  const { commands, shown } = step('A broken release');

  await follow({ commands: `set +e\n${commands}test $? = 1`, shown });

  await expectServing('1.1');
});

test('the status shows the site, and the logs show its requests', async () => {
  expect(await follow(step('Status and logs'))).toContain('POST /notes');
});

test("the console has the app's code and secrets", async () => {
  await follow(step('A console'), [
    [/>>> /, 'from app import database; database.url.username'],
    [/'notes_1'.*>>> /s, '\x04'],
  ]);
});

test('a rollback keeps the schema and the uploads', async () => {
  const upload = `https://${siteName}/uploads/first`;
  await run(`curl -fsS -T /etc/hostname ${upload}`);

  await follow(step('A rollback'));

  await expectServing('1.0');
  expect(await sql('select version_num from alembic_version')).toBe('2');
  expect(await run(`curl -fsS ${upload}`)).toBe('laptop');
});

test('a directive that Caddy refuses fails the setup, and is undone', async () => {
  const { commands } = step('Set up the server');
  await run("cp -r server typo && sed -i 's/tls internal/nonsense/' typo/hosts/*/sites.yaml");

  await expect(run(commands.replace('-config=server', '-config=typo'))).rejects.toThrow(
    /unrecognized directive: nonsense.*keeps its previous configuration/s,
  );

  await expectServing('1.0');
});

test("the database's password changes on a single server", async () => {
  const [create, set, drop] = passwordSteps();
  const url = 'postgresql://notes_2:PASSWORD_2@10.0.0.11/notes';

  await site.follow('web-1', create);
  await follow(set, [[/DATABASE_URL.*: /, url]]);
  await site.follow('web-1', drop);

  await expectServing('1.0');
  expect(await sql('select usename from pg_stat_activity')).toContain('notes_2');
});

test('two more servers get the app, and nothing restarts on the first', async () => {
  const state = `systemctl show -p MainPID -p ExecReload tserf caddy
    find /etc/tserf -printf '%p %C@\\n'
    journalctl | grep -c 'Starting gunicorn'`;
  await Promise.all([site.addSshServer('web-2'), site.addSshServer('web-3')]);
  const before = await site.run('web-1', state);

  await follow(step('A second and a third server'));
  const prompt = await follow(step('A second and a third server', 1), [confirmRecipients]);
  expect(prompt).toMatch(/known host .* web-2.*known host .* web-3/s);

  await eventually(() => expectServing('1.0', servers), patiently);
  await eventually(() => run('tserf deploy status notes'), patiently);
  expect(await site.run('web-1', state)).toBe(before);
});

test('a deploy reaches all three', async () => {
  await follow(step('A second and a third server', 2));

  await expectServing('1.3', servers);
});

test('every note was saved exactly once', async () => {
  await visitors.stop();

  expect(visitors.saved).toBeGreaterThan(300);
  expect(Number(await sql('select count(*) from notes'))).toBe(visitors.saved);
});

const step = (heading: string, index = 0) => stepsOf(page, heading)[index] as Step;

/** Follows a step on the laptop, with the directory and the PATH that the first step has set. */
function follow({ commands, shown }: Step, answers?: readonly Answer[]): Promise<string> {
  return site.follow('laptop', { commands: `. ~/terminal\n${commands}`, shown }, answers);
}

const run = (commands: string) => follow({ commands, shown: [] });

/** Checks that the next visitors all get this version, from each of these servers. */
async function expectServing(version: string, from: readonly Machine[] = ['web-1']): Promise<void> {
  await visitors.settle();
  const start = visitors.pages.length;
  await eventually(() => expect(visitors.pages.length).toBeGreaterThan(start + 50), {
    withinMs: 60_000,
  });
  expect([...new Set(visitors.pages.slice(start))].sort()).toEqual(
    from.map((server) => `Hello from notes ${version} on ${server}`),
  );
}

function sql(query: string): Promise<string> {
  return site.run('web-1', `cd /; runuser -u postgres -- psql notes -Atc "${query}"`);
}
