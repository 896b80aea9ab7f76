import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Agent, type AgentSettings, type CommandLine, tserf } from '../../harness/agents.ts';
import { eventually } from '../../harness/eventually.ts';

/** Responds to the test cases' queries with one line, several lines, invalid UTF-8 or nothing. */
const HANDLER = `#!/bin/sh
cat >/dev/null
case $SERF_QUERY_NAME in
  load) echo 1.02 ;;
  lines) printf 'a\\nb\\n\\n' ;;
  bytes) printf 'a\\377<&>\\000b\\342\\202\\355\\240\\200c' ;;
esac
`;

export const token = 's3cret';
const keys = {
  first: '5K9OtfP7efFrNKe5WCQvXvnaXJ5cWP0SvXiwe0kkjM4=',
  second: 'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=',
  absent: 'dGhpcyBrZXkgaXMgaW4gbm8ga2V5cmluZyBhdCBhbGw=',
};

/** A Serf agent and a tserf agent with the same settings. */
export type Pair = Readonly<Record<CommandLine['kind'], Agent>>;

/** The agents that all cases share. */
export interface Stage {
  /** `alpha-serf` and `alpha-tserf`, in one cluster with alive, failed and left members. */
  readonly plain: Pair;
  /** Standalone agents that require a token. */
  readonly guarded: Pair;
  /** Agents with encryption, each in a cluster with one Serf agent. */
  readonly encrypted: Pair;
  tearDown(): void;
}

const quick = ['-profile=local'];

export async function setStage(serf: CommandLine): Promise<Stage> {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-compare-'));
  const handler = join(dir, 'handler.sh');
  writeFileSync(handler, HANDLER);
  chmodSync(handler, 0o755);
  const guard = join(dir, 'guard.json');
  writeFileSync(guard, JSON.stringify({ rpc_auth: token }));

  const answers = [...quick, `-event-handler=query=${handler}`];
  const [plain, guarded, encrypted, peers] = await Promise.all([
    startPair(serf, 'alpha', { tags: { role: 'web', dc: 'east' }, flags: quick }),
    startPair(serf, 'guarded', { flags: [...quick, `-config-file=${guard}`] }),
    startEncrypted(serf),
    Promise.all([
      Agent.start(serf, { node: 'beta', flags: answers }),
      Agent.start(serf, { node: 'gamma', tags: { p: 'x| y <&>"\\ü' }, flags: answers }),
      Agent.start(serf, { node: 'delta', tags: { role: 'db' }, flags: quick }),
      Agent.start(serf, { node: 'epsilon', tags: { role: '' }, flags: quick }),
    ]),
  ]);

  const [beta, gamma, delta, epsilon] = peers;
  for (const agent of [plain.tserf, ...peers]) await agent.join(plain.serf);
  await bothSee(plain, { beta: 'alive', gamma: 'alive', delta: 'alive', epsilon: 'alive' });
  await Promise.all([delta.kill(), epsilon.leave()]);
  await bothSee(plain, { beta: 'alive', gamma: 'alive', delta: 'failed', epsilon: 'left' });
  for (const agent of [beta, gamma]) await seesBoth(agent);

  return {
    plain,
    guarded,
    encrypted,
    tearDown: () => rmSync(dir, { recursive: true }),
  };
}

export async function startPair(
  serf: CommandLine,
  node: string,
  settings: Omit<AgentSettings, 'node'>,
): Promise<Pair> {
  const [theirs, ours] = await Promise.all(
    [serf, tserf].map((line) => Agent.start(line, { ...settings, node: `${node}-${line.kind}` })),
  );
  return { serf: theirs as Agent, tserf: ours as Agent };
}

async function startEncrypted(serf: CommandLine): Promise<Pair> {
  const flags = [...quick, `-encrypt=${keys.first}`];
  const pair = await startPair(serf, 'encrypted', { flags });
  for (const agent of [pair.serf, pair.tserf]) {
    const peer = await Agent.start(serf, { node: `peer-of-${agent.node}`, flags });
    await agent.join(peer);
  }
  return pair;
}

async function bothSee(pair: Pair, others: Readonly<Record<string, string>>): Promise<void> {
  const expected = { 'alpha-serf': 'alive', 'alpha-tserf': 'alive', ...others };
  await eventually(
    async () => {
      for (const agent of [pair.serf, pair.tserf]) {
        const seen = await agent.statuses();
        if (!sameEntries(seen, expected)) {
          throw new Error(`${agent.node} lists ${JSON.stringify(seen)}`);
        }
      }
    },
    { withinMs: 60_000, everyMs: 200 },
  );
}

async function seesBoth(agent: Agent): Promise<void> {
  await eventually(
    async () => {
      const { 'alpha-serf': theirs, 'alpha-tserf': ours } = await agent.statuses();
      if (theirs !== 'alive' || ours !== 'alive')
        throw new Error(`${agent.node} does not list both alpha agents as alive`);
    },
    { withinMs: 60_000 },
  );
}

function sameEntries(
  a: Readonly<Record<string, string>>,
  b: Readonly<Record<string, string>>,
): boolean {
  const names = Object.keys(a);
  return names.length === Object.keys(b).length && names.every((name) => a[name] === b[name]);
}
