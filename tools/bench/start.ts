import { connect } from 'node:net';
import { Agent, type CommandLine } from '../../test/harness/agents.ts';
import { freePort } from '../../test/harness/ports.ts';
import { Running, run } from '../../test/harness/processes.ts';
import { type Benchmark, figureOf, interleave } from './figures.ts';

const runs = 11;

/** Measures agent startup time and CLI command latency. */
export const start: Benchmark = async (implementations) => {
  const { tserf } = implementations;
  await startToReady(tserf); // Warm the OS caches.
  const starts = await interleave(implementations, runs, startToReady);

  const agent = await Agent.start(tserf, { node: 'bench' });
  const command = await interleave(implementations, runs, (line) =>
    durationOf(line.command, [...line.before, 'members', `-rpc-addr=${agent.rpc}`]),
  );
  const emptyScript: number[] = [];
  for (const _ of command.tserf) emptyScript.push(await durationOf(process.execPath, ['-e', '0']));
  await agent.kill();
  return [
    figureOf(starts, 'agent startup until RPC is ready', 'ms', (each) => each),
    figureOf(command, 'run "members"', 'ms', (each) => each),
    {
      what: 'run "members", compared with an empty script',
      unit: 'ms',
      against: 'node -e 0',
      base: emptyScript,
      tserf: command.tserf,
    },
  ];
};

/** Resolves to the milliseconds that a command takes, which must exit with one of `codes`. */
export async function durationOf(
  command: string,
  args: readonly string[],
  codes = [0],
): Promise<number> {
  const fromMs = performance.now();
  const { code, stdout, stderr } = await run(command, args);
  if (!codes.includes(code))
    throw new Error(`${command} ${args.join(' ')} failed: ${stdout}${stderr}`);
  return performance.now() - fromMs;
}

async function startToReady(line: CommandLine): Promise<number> {
  const rpcPort = await freePort();
  const bind = `127.0.0.1:${await freePort()}`;
  const fromMs = performance.now();
  const agent = new Running(line.command, [
    ...line.before,
    'agent',
    '-node=bench',
    `-bind=${bind}`,
    `-rpc-addr=127.0.0.1:${rpcPort}`,
  ]);
  while (!(await isResponding(rpcPort))) {
    if (!agent.alive) throw new Error(`${agent.command} exited:\n${agent.stdout}`);
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
  const tookMs = performance.now() - fromMs;
  await agent.kill();
  return tookMs;
}

const handshake = Buffer.from(
  '82a7436f6d6d616e64a968616e647368616b65a35365710181a756657273696f6e01',
  'hex',
);

function isResponding(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => socket.write(handshake));
    socket.once('data', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });
}
