import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Agent, type CommandLine, call } from '../../test/harness/agents.ts';
import { DeployCluster } from './deploy-cluster.ts';
import { type Benchmark, type Figure, figureOf, interleave } from './figures.ts';
import { durationOf } from './start.ts';

const runs = 7;
const longHistory = 100;

type Implementations = Parameters<Benchmark>[0];

/** The commands that Serf has too, and that its client may run without a token. */
const serfCommands = [['members'], ['info']];

const ownCommands = [
  ['event', 'bench'],
  ['tags', '-set=bench=1'],
  ['handlers'],
  ['status'],
  ['uptime'],
  ['history'],
  ['deploy status'],
  ['timeline'],
];

/**
 * Times the everyday commands through the real CLI, on 3 and 30 agents with three plugins each, after
 * one deploy and after many restarts of the app. Each run is paired with one of its baseline.
 */
export const commands: Benchmark = async (implementations) => {
  const figures = [await queryFigure(implementations)];
  for (const size of [3, 30]) {
    const dir = mkdtempSync(join(tmpdir(), 'tserf-bench-'));
    try {
      figures.push(...(await figuresFor(implementations, dir, size)));
    } finally {
      rmSync(dir, { recursive: true });
    }
  }
  return figures;
};

async function queryFigure(implementations: Implementations): Promise<Figure> {
  const flags = ['-event-handler=query:load=uptime'];
  const agent = await Agent.start(implementations.tserf, { node: 'bench', flags });
  const durations = await interleave(implementations, runs, ({ command, before }) =>
    durationOf(command, [...before, 'query', `-rpc-addr=${agent.rpc}`, 'load']),
  );
  await agent.kill();
  return figureOf(durations, 'query, 1 agent', 'ms', (each) => each);
}

async function figuresFor({ serf, tserf }: Implementations, dir: string, size: number) {
  await using cluster = await DeployCluster.start(tserf, dir, size);
  const rpc = `-rpc-addr=${cluster.agents[0]?.rpc}`;
  const timed =
    (line: CommandLine, [name = '', ...args]: readonly string[], flags = [rpc]) =>
    () =>
      durationOf(
        line.command,
        [...line.before, ...name.split(' '), ...flags, ...args],
        codesOf(name),
      );
  const members = timed(tserf, ['members']);
  const figures: Figure[] = [];
  const compare = async (what: string, own: Timed, against: string, base: Timed) =>
    figures.push({
      what: `${what}, ${size} agents`,
      unit: 'ms',
      against,
      ...(await paired(own, base)),
    });

  const release = join(dir, 'release');
  mkdirSync(release);
  writeFileSync(join(release, 'index.html'), 'shop');
  await cluster.deploy('1', release);
  await compare('members', members, 'node -e 0', () => durationOf(process.execPath, ['-e', '0']));
  for (const command of serfCommands)
    await compare(command[0] ?? '', timed(tserf, command), 'Serf', timed(serf, command));
  for (const command of ownCommands)
    await compare(command[0] ?? '', timed(tserf, command), 'members', members);
  const check = timed(tserf, ['config check', join(dir, 'bench-1.json')], []);
  await compare('config check', check, 'members', members);

  for (let count = 0; count < longHistory; count += 1) {
    const to = `-to=name=bench-${(count % size) + 1}`;
    const { code, stdout } = await call(
      tserf,
      'deploy',
      'restart',
      'shop',
      to,
      '-allow-downtime',
      rpc,
    );
    if (code !== 0) throw new Error(`a restart has failed: ${stdout}`);
  }
  for (const name of ['history', 'deploy status', 'timeline'])
    await compare(
      `${name} after ${longHistory} rollouts`,
      timed(tserf, [name]),
      'members',
      members,
    );
  return figures;
}

/** These exit with 1 because the agents warn that Caddy isn't running. */
const codesOf = (name: string) => (name === 'status' || name === 'uptime' ? [0, 1] : [0]);

type Timed = () => Promise<number>;

async function paired(own: Timed, other: Timed): Promise<Pick<Figure, 'base' | 'tserf'>> {
  // The first run fills the compile cache.
  await own();
  const tserf: number[] = [];
  const base: number[] = [];
  for (let count = 0; count < runs; count += 1) {
    tserf.push(await own());
    base.push(await other());
  }
  return { base, tserf };
}
