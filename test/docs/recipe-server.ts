import { cpSync, realpathSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { install } from '../harness/debian-servers.ts';
import {
  type Answer,
  downloadWheels,
  type Platform,
  Site,
  stepsOf,
} from '../harness/debian-site.ts';
import { buildRecipeImage } from '../harness/docker-images.ts';
import { eventually } from '../harness/eventually.ts';
import { blocksOf, root } from '../harness/pages.ts';
import { run } from '../harness/processes.ts';

const page = 'docs/guides/recipes.md';

/** The server has no Go, so this block runs on this machine, as it would on a laptop. */
const goBuild = stepsOf(page, 'A single binary')[0]?.commands ?? 'false';

const superuser: readonly Answer[] = [
  [/Username/, 'ada'],
  [/Email address/, 'ada@example.com'],
  [/Password:/, 'analytical-engine'],
  [/Password \(again\)/, 'analytical-engine'],
];

/** A single server on which the recipes are followed, with the apps in fixtures/recipes. */
export class RecipeServer {
  readonly site: Site;

  constructor(platform: Platform) {
    this.site = new Site(platform);
  }

  async start(): Promise<void> {
    await this.site.add('web-1');
    await this.run(install);
    await this.run(`printf 'offline=true\\naudit=false\\ncache=/opt/npm\\n' > /etc/npmrc`);
    for (const step of stepsOf('docs/guides/haproxy-and-nginx.md', 'Create the cluster'))
      await this.site.follow('web-1', step);
    await eventually(() => this.run('tserf members'), { withinMs: 60_000 });
    for (const step of stepsOf(page, 'Prepare the servers')) await this.site.follow('web-1', step);
  }

  run(commands: string, answers?: readonly Answer[]): Promise<string> {
    return this.site.run('web-1', commands, answers);
  }

  /** Creates the app that a reader already has, and its database, and then follows its recipe. */
  async follow(heading: string, app: string): Promise<void> {
    const [packages, ...blocks] = blocksOf(page).filter((block) => block.heading === heading);
    if (packages?.text !== goBuild) await this.run(packages?.text ?? 'false');
    await this.run(`mkdir ${app}; cd ${app}
      [ ! -e /opt/fixtures/${app}/create.sh ] || sh /opt/fixtures/${app}/create.sh
      cp -r /opt/fixtures/${app}/. .; rm -f create.sh
      echo "CREATE USER ${app} PASSWORD 'database-password'; CREATE DATABASE ${app} OWNER ${app}" |
        runuser -l postgres -c psql`);

    for (const { language, text } of blocks) {
      const commands = language === 'sh' ? text : commandsToSave(text);
      await this.run(`cd ${app}\n${commands}`, answersTo(commands));
    }
  }

  /** Returns a curl command that requests a path from an app, as a load balancer would. */
  async curl(app: string, path: string): Promise<string> {
    const published = new RegExp(`\\b${app}:(\\d+)`).exec(await this.run('tserf members'))?.[1];
    // The PHP-FPM recipe is served by the server's nginx.
    const port = app === 'blog' ? 8080 : published;
    const headers = `-H 'Host: ${app}.example.com' -H 'X-Forwarded-Proto: https'`;
    return `curl -fsS ${headers} 'http://127.0.0.1:${port}${path}'`;
  }

  async request(app: string, path = '/', options = ''): Promise<string> {
    return this.run(`${await this.curl(app, path)} ${options}`);
  }
}

/** Downloads what the apps install, because the server is offline. */
export async function recipePlatform(): Promise<Platform> {
  const fixtures = join(root, '.cache/recipes/fixtures');
  const cache = join(root, '.cache/recipes/npm');
  rmSync(fixtures, { recursive: true, force: true });
  cpSync(join(root, 'test/docs/fixtures/recipes'), fixtures, { recursive: true });
  downloadWheels(join(fixtures, 'shop/requirements.txt'), '3.13');
  const built = await run('sh', [
    '-ec',
    `cd "$0"; ${goBuild.replace('amd64', process.arch.replace('x64', 'amd64'))}`,
    join(fixtures, 'links'),
  ]);
  expect(built.code, built.stderr).toBe(0);
  for (const app of ['api', 'chat', 'crm', 'store']) {
    const { code, stderr } = await run('npm', [
      'install',
      `--prefix=${realpathSync(join(fixtures, app))}`,
      `--cache=${cache}`,
      '--prefer-offline',
      '--ignore-scripts',
      '--no-audit',
      // With addresses in the lock file, `npm ci` needs only the cached archives.
      '--omit-lockfile-registry-resolved=false',
    ]);
    expect(code, stderr).toBe(0);
    rmSync(join(fixtures, app, 'node_modules'), { recursive: true, force: true });
  }
  // With this Node.js, this makes up an archive like those of nodejs.org.
  const npm = await run('npm', ['install', `--prefix=${fixtures}/npm`, '--no-audit', 'npm@11']);
  expect(npm.code, npm.stderr).toBe(0);
  return {
    image: buildRecipeImage(),
    volumes: [
      `${fixtures}:/opt/fixtures`,
      `${cache}:/opt/npm`,
      `${realpathSync(process.execPath)}:/opt/newest-node`,
      `${fixtures}/redis.conf:/etc/systemd/system/redis-server.service.d/test.conf`,
    ],
  };
}

/** A file's first line is a comment with its name. The app's files are added to, not replaced. */
function commandsToSave(text: string): string {
  const path = text.split(/\s/)[1] ?? '';
  return path.startsWith('/etc/tserf/')
    ? `cat > ${path} <<'END'\n${text}END\ntserf reload`
    : `cat >> ${path} <<'END'\n${text}END`;
}

function answersTo(commands: string): readonly Answer[] {
  if (commands.includes('createsuperuser')) return superuser;
  return commands.includes('tserf secret set') ? [[/\[y\/N\]/, 'y']] : [];
}
