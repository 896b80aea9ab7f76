import { type CommandLine, tserf } from '../../harness/agents.ts';
import { runInProcess } from '../../harness/in-process.ts';
import { type Finished, run } from '../../harness/processes.ts';
import type { Case } from './cases.ts';

/** The RPC address of an agent, or of a fake server in its place. */
export interface Target {
  readonly rpc: string;
}

/** Pairs a case with its title, which is also its key in the recordings. */
export function titled(one: Case): [title: string, one: Case] {
  const words = one.args.map((word) =>
    word.length > 60 ? `${word.slice(0, 10)}… (${word.length})` : word,
  );
  const environment = Object.entries(one.env ?? {}).map(([name, value]) => `${name}=${value} `);
  return [`${environment.join('')}${words.map((word) => JSON.stringify(word)).join(' ')}`, one];
}

export function runCase(line: CommandLine, one: Case, agent?: Target): Promise<Finished> {
  const [name, ...rest] = one.args;
  const address = agent === undefined || one.noAddress ? [] : [`-rpc-addr=${agent.rpc}`];
  const args = name === undefined ? [] : [name, ...address, ...rest];
  const env: Record<string, string> = { SERF_RPC_ADDR: '', SERF_RPC_AUTH: '' };
  for (const [variable, value] of Object.entries(one.env ?? {})) {
    env[variable] = value === 'RPC' ? (agent?.rpc ?? '') : value;
  }
  return line === tserf ? runInProcess(args, env) : run(line.command, args, env);
}
