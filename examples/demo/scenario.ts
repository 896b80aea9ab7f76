// What the demo adds to `tserf dev`: two columns, three keys, and a story for plain output.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DevControls, DevNode, DevScenario } from 'tserf';

let isRunningCommand = false;
let pushes = 0;

export const scenario: DevScenario = {
  columns: { SITE: versionOf, BANNER: bannerOf },
  actions: {
    d: { label: 'deploy', run: (dev) => deploy(dev, 'site') },
    b: { label: 'broken deploy', run: (dev) => deploy(dev, 'broken-site') },
    p: { label: 'push', run: push },
  },
  suggestions: [['query hello', 'ask the plugin in greeter.ts']],
  // These would repeat the command's own output.
  hides: (what) => isRunningCommand && ['log', 'user', 'member-update'].includes(what),
  async start(dev) {
    if (!dev.isFullScreen) return tellStory(dev);
    await deploy(dev, 'site');
    if (dev.nodes.every((node) => versionOf(node) === '-'))
      throw new Error('the first deploy has failed: press d to try again');
    const last = dev.nodes.length;
    dev.print('');
    dev.print(
      `Press ${last} to crash dev-${last}, d to deploy, and ${last} again to watch it catch up.`,
    );
  },
};

export function pathOf(file: string): string {
  return relative('.', join(import.meta.dirname, file));
}

async function tellStory(dev: DevControls): Promise<void> {
  const [first, ...others] = dev.nodes;
  const last = others.at(-1);
  const chapter = async (title: string, play: () => Promise<void>) => {
    dev.print('');
    dev.print(`== ${title}`);
    await play();
    dev.printMembers();
  };

  await chapter('Deploy a release', () => deploy(dev, 'site'));
  await chapter('Push a file', () => push(dev));
  await chapter('A broken release rolls back', () => deploy(dev, 'broken-site'));
  if (first !== undefined && last !== undefined) {
    const { name } = last.spec;
    await chapter(`${name} crashes, and misses a deploy`, async () => {
      await dev.toggle(last);
      await deploy(dev, 'site');
    });
    await chapter(`${name} comes back, and catches up`, async () => {
      await dev.toggle(last);
      await until(
        dev,
        `${name} has caught up`,
        () =>
          versionOf(last) === versionOf(first) && !dev.members().some(({ tags }) => tags['drain']),
      );
    });
  }
  dev.print('');
  dev.print('== Ask the custom plugin');
  await tserf(dev, 'query hello');
  dev.print('');
  dev.print(`The cluster keeps running until Ctrl-C. To send it commands, run: ${dev.shellSetup}`);
}

/** Deploys a directory under a version that no node has seen, not even from another terminal. */
function deploy(dev: DevControls, source: string): Promise<void> {
  const numbers = dev.nodes
    .map(({ spec }) => join(spec.home, 'site/releases'))
    .flatMap((dir) => (existsSync(dir) ? readdirSync(dir) : []))
    .map((version) => Number(/^v(\d+)$/.exec(version)?.[1] ?? 0));
  return tserf(dev, `deploy site v${Math.max(0, ...numbers) + 1} ${pathOf(source)}`);
}

function push(dev: DevControls): Promise<void> {
  const file = pushes++ % 2 === 0 ? 'welcome.txt' : 'sale.txt';
  return tserf(dev, `push ${pathOf(file)} -path=/banner.txt`);
}

/** Runs a command exactly as a second terminal would, and shows it with its output. */
async function tserf(dev: DevControls, command: string): Promise<void> {
  // Until a crash has been detected, a rollout would wait for that node and then report it.
  await until(dev, 'the cluster knows who is alive', () =>
    dev.nodes.every((node) => isSettled(dev, node)),
  );
  if (dev.members().length === 0) throw new Error('no agent is running: press 1 to start one');
  const line = dev.commandLine(command);
  dev.print(`$ ${line}`);
  const child = spawn('sh', ['-c', `${dev.shellSetup} && exec ${line} 2>&1`], {
    stdio: ['ignore', 'pipe', 'ignore'],
    signal: dev.signal,
  });
  createInterface(child.stdout).on('line', dev.print);
  isRunningCommand = true;
  await once(child, 'close');
  isRunningCommand = false;
}

function isSettled(dev: DevControls, { spec, state }: DevNode): boolean {
  if (state === 'starting' || state === 'stopping') return false;
  const member = dev.members().find(({ name }) => name === spec.name);
  return (member?.status === 'alive') === (state === 'running');
}

async function until(dev: DevControls, what: string, isDone: () => boolean): Promise<void> {
  if (!isDone()) dev.print(`Waiting until ${what} …`);
  const deadline = Date.now() + 120_000;
  while (!isDone()) {
    if (Date.now() > deadline) throw new Error(`timed out waiting until ${what}`);
    await sleep(100, undefined, { signal: dev.signal });
  }
}

/** The columns show what is on a node's disk, even while its agent is down. */
function versionOf({ spec }: DevNode): string {
  return orNone(() => basename(readlinkSync(join(spec.home, 'site/current'))));
}

function bannerOf({ spec }: DevNode): string {
  return orNone(() => readFileSync(join(spec.home, 'banner.txt'), 'utf8').trim().slice(0, 12));
}

function orNone(read: () => string): string {
  try {
    return read();
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? '-' : 'unreadable';
  }
}
