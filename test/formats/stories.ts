// What operators do to a cluster before its files become a sample. `data-dir.test.ts` knows the
// outcome, so keep what is here, and add to it.
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { eventually } from '../harness/eventually.ts';
import { containerApps, writeNodeFiles } from './node-files.ts';
import type { SampleCluster } from './sample-cluster.ts';

/** Runs the commands of a story against `web-1`, and keeps a transcript. */
export class Terminal {
  readonly cluster: SampleCluster;
  transcript = '';

  constructor(cluster: SampleCluster) {
    this.cluster = cluster;
  }

  /** @throws {Error} If the command exits with another code. */
  async run(line: string, expectedCodes: readonly number[] = [0]): Promise<string> {
    const { dir } = this.cluster;
    const args = line.replaceAll('./', `${dir}/`).split(' ').filter(Boolean);
    const { code, stdout, stderr } = await this.cluster.spawn('web-1', args);
    const entry = `$ tserf ${line.trim()}\n${stderr}${stdout}\n`.replaceAll(dir, '.');
    if (!expectedCodes.includes(code)) throw new Error(`${entry}exited with ${code}`);
    this.transcript += entry;
    return stdout;
  }

  async deploy(app: string, version: string, flags = ''): Promise<void> {
    const source = containerApps.includes(app) ? '' : `./source/${app}-${version} `;
    this.cluster.write(`source/${app}-${version}/index`, `${app} ${version}`);
    await this.run(`deploy ${app} ${version} ${source}${flags}`, [version === 'broken' ? 1 : 0]);
  }

  async push(path: string, text: string, flags = ''): Promise<void> {
    this.cluster.write('source/file', text);
    await this.run(`push ./source/file -path=${path} ${flags}`);
  }

  async setSecrets(app: string, text: string): Promise<void> {
    this.cluster.write('source/env', text);
    await this.run(`secret set ${app} -env-file=./source/env ${accept}`);
  }

  /** Whether this build's help for a command mentions a word. */
  async offers(command: string, word: string): Promise<boolean> {
    const { stdout, stderr } = await this.cluster.spawn('web-1', [command, '-help']);
    return `${stdout}${stderr}`.split(/[\s,]+/).includes(word);
  }
}

const patiently = { withinMs: 90_000 };
const accept = '-new-recipients=accept';

export type Story = (terminal: Terminal) => Promise<void>;

/** The stories, by the name of their sample. */
export const stories: Readonly<Record<string, Story>> = { settled, interrupted };

/** Uses everything that leaves state behind, and then stops the agents. */
async function settled(terminal: Terminal): Promise<void> {
  const { cluster } = terminal;
  prepare(cluster);
  await cluster.start('web-1');
  await terminal.setSecrets('shop', 'TOKEN=first-token\nKEPT=kept-value\nDROPPED=dropped-value');
  await terminal.deploy('shop', '1');
  await cluster.start('web-2');
  await untilOutput(terminal, 'deploy status shop', 'secret grant');
  await terminal.run(`secret grant shop ${accept}`);
  await untilExists(cluster.path('web-2/started/shop'));

  await changeOperators(terminal);
  await deployApps(terminal);
  await stopApps(terminal);
  await pushFiles(terminal);
  await terminal.run('event greet hello');
  await untilExists(cluster.path('web-1/greetings'));
  await terminal.run('tags -set rack=7');
  await takeNodesOut(terminal);
  await rememberServers(cluster);

  for (const report of ['deploy status', 'push status', 'secret list shop', 'history', 'status'])
    await terminal.run(report, [0, 1]);
  await cluster.stop('SIGTERM', 'web-1', 'web-2');
}

/** Kills the agents during a deploy, after its migration, while `web-2` is switching. */
async function interrupted(terminal: Terminal): Promise<void> {
  const { cluster } = terminal;
  prepare(cluster);
  await cluster.start('web-1', 'web-2');
  await untilOutput(terminal, 'members', 'web-2');
  await terminal.setSecrets('shop', 'TOKEN=first-token');
  await terminal.deploy('shop', '1');
  await terminal.deploy('shop', '2', '-to=name=web-1 -dry-run');

  const hold = cluster.write('web-2/hold', '');
  const deploy = terminal.run('deploy shop 2 ./source/shop-2', [1, 2, 3]);
  await eventually(() => {
    if (!/^2 /m.test(readFileSync(cluster.path('web-2/started/shop'), 'utf8')))
      throw new Error('web-2 is not switching');
  }, patiently);
  await terminal.run('deploy status', [0, 1]);
  await cluster.stop('SIGKILL', 'web-1', 'web-2');
  rmSync(hold);
  await deploy;
}

function prepare(cluster: SampleCluster): void {
  mkdirSync(cluster.path('laptop'));
  const ada = TestKey.make(cluster.path('laptop'), 'ada');
  TestKey.make(cluster.path('laptop'), 'bob');
  const operators = `ada@example.com namespaces="*@tserf" ${ada.line}\n`;
  const keyring = JSON.stringify([randomBytes(32).toString('base64')]);
  for (const node of ['web-1', 'web-2', 'spare', 'retired'] as const)
    writeNodeFiles(cluster, node, { operators, keyring });
}

/** Bob stays in `operators`, so only `revoked_keys` keeps him out. */
async function changeOperators(terminal: Terminal): Promise<void> {
  const add = 'operators add -role=deploy.* -path=/etc/operators -yes';
  await terminal.run(`${add} bob@example.com ./laptop/bob.pub`);
  await terminal.deploy('api', 'by-bob', '-identity=./laptop/bob');
  await terminal.deploy('api', '1');
  await terminal.run('operators revoke -path=/etc/revoked_keys -yes ./laptop/bob.pub');
}

async function deployApps(terminal: Terminal): Promise<void> {
  await terminal.deploy('shop', '2');
  await terminal.deploy('shop', '3');
  await terminal.run('deploy rollback shop 2');
  await terminal.setSecrets('shop', 'TOKEN=second-token');
  await terminal.run('secret unset shop DROPPED');
  await terminal.deploy('shop', 'broken');
  await terminal.run('deploy restart shop');
  await terminal.deploy('shop', 'previewed', '-dry-run');

  await terminal.deploy('api', '2', '-to=name=web-2');
  await terminal.deploy('legacy', '1');
  await terminal.run('deploy forget legacy -yes');
  await terminal.deploy('trial', '1');
  await terminal.run('deploy remove trial -yes');
}

/** Only `blog` stays stopped, if this build has stops. Each other one ends in a different way. */
async function stopApps(terminal: Terminal): Promise<void> {
  const canStop = await terminal.offers('deploy', 'stop');
  const start = (await terminal.offers('deploy', '-start')) ? '-start' : '';
  for (const app of containerApps) {
    await terminal.deploy(app, '1');
    if (app === 'wiki') await terminal.deploy(app, '2');
    if (canStop) await terminal.run(`deploy stop ${app}`);
  }
  await terminal.deploy('blog', 'previewed', `-dry-run ${start}`);
  await terminal.deploy('blog', 'broken', start);
  await terminal.setSecrets('blog', 'TOKEN=blog-token');
  if (canStop) await terminal.run('deploy start docs');
  await terminal.deploy('forum', '2', start);
  await terminal.run(`deploy rollback wiki 1 ${start}`);
  // Without the flag `-start`, this deploy ends the stop on `web-2` alone.
  if (start !== '') await terminal.run('deploy start mail');
  await terminal.deploy('mail', '2', '-to=name=web-2');
}

async function pushFiles(terminal: Terminal): Promise<void> {
  await terminal.push('/etc/motd', 'first\n');
  await terminal.push('/etc/motd', 'second\n');
  await terminal.push('/etc/motd', 'previewed\n', '-dry-run');
  await terminal.push(
    '/etc/db.env',
    'PASSWORD=pushed-secret\n',
    `-secret -to=name=web-1 ${accept}`,
  );
  await terminal.push('/etc/forgotten', 'forgotten\n');
  await terminal.run('push forget /etc/forgotten');
  for (const name of ['a', 'b']) terminal.cluster.write(`source/conf.d/${name}.conf`, `${name}\n`);
  await terminal.run('push ./source/conf.d/ -path=/etc/conf.d -mode=640');
}

async function takeNodesOut(terminal: Terminal): Promise<void> {
  const { cluster } = terminal;
  await terminal.run('maintenance web-2 -allow-downtime');
  await terminal.run('maintenance end web-2');
  await cluster.start('spare', 'retired');
  await untilOutput(terminal, 'members', 'retired');
  await terminal.run('retire retired');
  await terminal.run('maintenance spare -for=720h -reason=repair');
  await cluster.stop('SIGTERM', 'spare', 'retired');
}

/** `tserf setup` needs real servers, so this calls the functions with which it writes its files. */
async function rememberServers(cluster: SampleCluster): Promise<void> {
  const packages = join(cluster.checkout, 'packages');
  const { rememberCluster } = await import(`${packages}/cli/dist/setup/connection.js`);
  const { rememberServer } = await import(`${packages}/command/dist/ssh/remembered-servers.js`);
  const address = 'ssh://root@web-1.invalid';
  const env = { TSERF_CLUSTER_FILE: cluster.path('laptop/cluster'), TSERF_RPC_ADDR: address };
  await rememberCluster({ io: { env } }, { name: 'sample', address });
  rememberServer(env, { cluster: 'sample', node: 'web-1', address });
}

function untilOutput({ cluster }: Terminal, line: string, text: string): Promise<void> {
  return eventually(async () => {
    const { stdout, stderr } = await cluster.spawn('web-1', line.split(' '));
    if (!`${stdout}${stderr}`.includes(text)) throw new Error(`no "${text}" in ${stdout}${stderr}`);
  }, patiently);
}

function untilExists(path: string): Promise<void> {
  return eventually(() => {
    if (!existsSync(path)) throw new Error(`${path} does not exist`);
  }, patiently);
}
