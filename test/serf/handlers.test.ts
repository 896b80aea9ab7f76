// @module-tag ci
// @module-tag needs/serf
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '@tserf/client';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Agent, type CommandLine, call, serfUnderTest, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { type Finished, killAll } from '../harness/processes.ts';

const serf = serfUnderTest();

/**
 * Tags whose names or values are altered when they are passed to handlers as environment variables
 * (protocol/agent §16).
 */
const tags = {
  role: 'web',
  'Data-Center': 'us east',
  'a.b': '1',
  'x=y': 'e=q',
  'tab\tname': 'v\tt',
  nl: 'l1\nl2',
  '1num': 'n',
  ünï: 'é',
  empty: '',
  comma: 'a,b=c',
};

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-handlers-'));
});
afterEach(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

/**
 * A cluster around one tserf or Serf agent whose handlers are tested. All other members are Serf
 * agents, and the tests use Serf's commands, so that two such clusters differ only in the tested
 * agent.
 */
class TestCluster {
  readonly #dir: string;
  readonly #line: CommandLine;
  #tested: Agent | undefined;
  readonly #peers = new Map<string, Agent>();
  readonly #log: string[] = [];

  constructor(line: CommandLine) {
    this.#line = line;
    this.#dir = join(dir, line.kind);
    mkdirSync(this.#dir);
  }

  async start(handlers: readonly string[], config?: object): Promise<void> {
    const flags = ['-profile=local', ...handlers.map((text) => `-event-handler=${text}`)];
    if (config !== undefined) {
      const file = join(this.#dir, 'config.json');
      writeFileSync(file, JSON.stringify(config));
      flags.push(`-config-file=${file}`);
    }
    this.#tested = await Agent.start(this.#line, { node: 'nodeA', tags, flags });
    this.#keepLog(this.#tested.rpc).catch(() => {}); // The stream closes when the agent stops.
  }

  /**
   * Reads the log over RPC, where records arrive whole. On stdout, Serf writes them in pieces that
   * can interleave.
   */
  async #keepLog(address: string): Promise<void> {
    await using client = await Client.connect({ address });
    for await (const record of await client.monitor('DEBUG')) this.#log.push(record);
  }

  /**
   * Returns a handler that records its input and environment, except for the RPC address, which
   * only tserf sets.
   */
  recorder(): string {
    const script = join(this.#dir, 'record.sh');
    const lines = [
      '#!/bin/sh',
      `file=$(mktemp ${this.#dir}/run.XXXXXX)`,
      "{ env -0 | grep -z '^SERF_' | grep -zv '^SERF_RPC_' | sort -z; printf 'input=%s' \"$0 $#:\"; cat; } >$file",
      'mv $file $file.done',
      'echo out-line; echo err-line >&2; echo out-line',
    ];
    writeFileSync(script, lines.join('\n'));
    chmodSync(script, 0o755);
    return script;
  }

  /** Returns a handler that records member events in order. */
  sequence(): string {
    return `sed "s/^/$SERF_EVENT /" >>${join(this.#dir, 'sequence')}`;
  }

  /**
   * Returns one member's events, with its tags. Omits duplicates, because Serf repeats a member's
   * last update along with other members' events (protocol/serf §18).
   */
  eventsOf(node: string): string[] {
    const events = readFileSync(join(this.#dir, 'sequence'), 'utf8')
      .split('\n')
      .filter((line) => line.split(/[ \t]/)[1] === node)
      .map((line) => {
        const [event, _address, role, list = ''] = line.split('\t');
        return [event, role, ...list.split(',').sort()].filter((word) => word !== '').join(' ');
      });
    return events.filter((event, at) => event !== events[at - 1]);
  }

  async untilEvents(node: string, events: readonly string[]): Promise<void> {
    await eventually(() => expect(this.eventsOf(node)).toEqual(events), { withinMs: 60_000 });
  }

  async peer(node: string, peerTags: Readonly<Record<string, string>>): Promise<void> {
    const peer = await Agent.start(serf, { node, tags: peerTags, flags: ['-profile=local'] });
    this.#peers.set(node, peer);
    expect(await peer.join(this.#testedAgent())).toMatchObject({ code: 0 });
  }

  /** Sends several tag changes in quick succession. */
  async changeTags(
    node: string,
    ...changes: readonly Parameters<Client['updateTags']>[0][]
  ): Promise<void> {
    await using client = await Client.connect({ address: this.#peers.get(node)?.rpc ?? '' });
    await Promise.all(changes.map((change) => client.updateTags(change)));
  }

  async leave(node: string): Promise<void> {
    await this.#peers.get(node)?.leave();
  }

  async kill(node: string): Promise<void> {
    await this.#peers.get(node)?.kill();
  }

  /**
   * Runs a Serf command against the peer `at`, or against the tested agent if there is no such
   * peer.
   */
  async runSerf(at: string, command: string, ...args: readonly string[]): Promise<Finished> {
    const { rpc } = this.#peers.get(at) ?? this.#testedAgent();
    const done = await call(serf, command, `-rpc-addr=${rpc}`, ...args);
    expect(done, `${command} ${args}`).toMatchObject({ code: 0 });
    return done;
  }

  /**
   * Returns the recorded handler runs, sorted and deduplicated. A run for several members is split
   * into one per member, because agents can group member events differently.
   */
  handlerRuns(): string[] {
    const runs = readdirSync(this.#dir)
      .filter((name) => name.endsWith('.done'))
      .flatMap((name) => splitByMember(readFileSync(join(this.#dir, name), 'latin1')));
    return [...new Set(runs)].sort();
  }

  async untilHandled(event: string, text: string): Promise<void> {
    await eventually(
      () => {
        const found = this.handlerRuns().filter((run) => run.includes(`SERF_EVENT=${event}\0`));
        expect(found.join('\n')).toContain(text);
      },
      { withinMs: 60_000 },
    );
  }

  /** Returns the log records about handler scripts, in order and without timestamps. */
  scriptLog(): string[] {
    const records = this.#log.map((record) => record.replace(/^\S+ \S+ /, ''));
    return records.filter((record) => {
      // Serf never logs this record (protocol/agent §15.6).
      if (/ bytes of output, truncated to /.test(record)) return false;
      // On a busy machine, any script can take a second.
      if (/ slow, execution exceeding /.test(record)) return record.includes("'sleep ");
      return / agent: (Event |Error invoking |Script |Failed to respond )/.test(record);
    });
  }

  #testedAgent(): Agent {
    if (this.#tested === undefined) throw new Error('call start() first');
    return this.#tested;
  }
}

/**
 * Splits a handler run that covers several members into one run per member, and sorts the tags,
 * which Serf lists in random order.
 */
function splitByMember(run: string): string[] {
  const at = run.indexOf('\0input=');
  const environment = run.slice(0, at);
  const [, script = '', input = ''] = /^\0input=\S*?([^/ ]+ \d+):(.*)$/s.exec(run.slice(at)) ?? [];
  if (!/(^|\0)SERF_EVENT=member-/.test(environment)) return [`${environment}\0 ${script} ${input}`];
  return input.split(/(?<=\n)/).map((line) => {
    const [name, address, role, list = ''] = line.split('\t');
    const sorted = list.replace(/\n$/, '').split(',').sort().join(',');
    return `${environment}\0 ${script} ${[name, address, role, sorted].join('\t')}${line.endsWith('\n') ? '\n' : ''}`;
  });
}

test('tserf passes handlers the same input and environment as Serf, for every event', async () => {
  const clusters = [new TestCluster(serf), new TestCluster(tserf)];
  const both = <T>(work: (cluster: TestCluster) => Promise<T>) => Promise.all(clusters.map(work));
  await both((cluster) => cluster.start([cluster.recorder()]));
  await both((cluster) => cluster.untilHandled('member-join', 'nodeA'));

  await both((cluster) => cluster.peer('nodeB', { role: 'db', k: 'v w' }));
  await both((cluster) => cluster.untilHandled('member-join', 'nodeB'));
  await both((cluster) => cluster.peer('nodeC', {}));
  await both((cluster) => cluster.untilHandled('member-join', 'nodeC'));
  await both((cluster) => cluster.runSerf('nodeB', 'tags', '-set', 'extra=1'));
  await both((cluster) => cluster.untilHandled('member-update', 'extra=1'));
  await both((cluster) => cluster.leave('nodeC'));
  await both((cluster) => cluster.untilHandled('member-leave', 'nodeC'));
  for (const [name, payload] of [
    ['deploy', ['payload no newline']],
    ['deploy2', ['multi\nline\n']],
    ['empty', []],
    ['a:b c', ['\ta\r\n\\ü']],
  ] as const) {
    await both((cluster) => cluster.runSerf('nodeB', 'event', '-coalesce=false', name, ...payload));
    await both((cluster) => cluster.untilHandled('user', `SERF_USER_EVENT=${name}\0`));
  }
  await both((cluster) => cluster.runSerf('nodeA', 'event', 'coalesced', 'x'));
  await both((cluster) => cluster.untilHandled('user', 'SERF_USER_EVENT=coalesced\0'));
  const answers = await both((cluster) =>
    cluster.runSerf('nodeB', 'query', '-timeout=6s', '-format=json', 'load', 'qpayload'),
  );
  await both((cluster) => cluster.runSerf('nodeA', 'query', '-timeout=1s', 'noload'));
  await both((cluster) => cluster.untilHandled('query', 'SERF_QUERY_NAME=noload\0'));
  await both((cluster) => cluster.kill('nodeB'));
  await both((cluster) => cluster.untilHandled('member-failed', 'nodeB'));
  await both((cluster) => cluster.runSerf('nodeA', 'force-leave', '-prune', 'nodeB'));
  await both((cluster) => cluster.untilHandled('member-reap', 'nodeB'));
  await both((cluster) => cluster.runSerf('nodeA', 'force-leave', '-prune', 'nodeC'));
  await both((cluster) => cluster.untilHandled('member-reap', 'nodeC'));

  const [theirs, ours] = clusters.map((cluster) => cluster.handlerRuns());
  expect(ours).toEqual(theirs);
  expect(ours).toHaveLength(15);
  const [theirAnswer, ourAnswer] = answers.map(({ stdout }) => JSON.parse(stdout).Responses);
  expect(ourAnswer).toEqual(theirAnswer);
  expect(ourAnswer).toEqual({ nodeA: 'out-line\nerr-line\nout-line\n' });
});

test('handlers receive the same sequence of member events as with Serf', async () => {
  const clusters = [new TestCluster(serf), new TestCluster(tserf)];
  const both = <T>(work: (cluster: TestCluster) => Promise<T>) => Promise.all(clusters.map(work));
  // Both agents reap members every 15 seconds. This timeout must be long enough that a member's
  // failure and its removal are not coalesced into one event, which can happen if they are less
  // than 3 seconds apart. It only applies to failed members, because a member that left must stay
  // listed until it rejoins.
  const config = { reconnect_timeout: '5s' };
  await both((cluster) => cluster.start([cluster.sequence()], config));
  const events: string[] = [];
  const happens = async (event: string, work: (cluster: TestCluster) => Promise<unknown>) => {
    await both(work);
    events.push(event);
    await both((cluster) => cluster.untilEvents('nodeB', events));
  };

  await happens('member-join nodeB db role=db', (cluster) => cluster.peer('nodeB', { role: 'db' }));
  await happens('member-update nodeB db role=db v=1', (cluster) =>
    cluster.runSerf('nodeB', 'tags', '-set', 'v=1'),
  );
  // Agents coalesce two quick updates into one event with the latest tags.
  await happens('member-update nodeB web role=web', (cluster) =>
    cluster.changeTags('nodeB', { set: { v: '2' } }, { set: { role: 'web' }, delete: ['v'] }),
  );
  // When another member joins, Serf repeats the last update of nodeB.
  await both((cluster) => cluster.peer('nodeC', {}));
  await both((cluster) => cluster.untilEvents('nodeC', ['member-join nodeC']));
  await happens('member-leave nodeB web role=web', (cluster) => cluster.leave('nodeB'));
  await happens('member-join nodeB db role=db', (cluster) => cluster.peer('nodeB', { role: 'db' }));
  await happens('member-failed nodeB db role=db', (cluster) => cluster.kill('nodeB'));
  await happens('member-reap nodeB db role=db', async () => {});
  await happens('member-join nodeB', (cluster) => cluster.peer('nodeB', {}));
});

test('tserf logs the output and exit of handler scripts as Serf does', async () => {
  const scripts = [
    'exit 0',
    'exit 3',
    '/nonexistent/script.sh arg',
    '/',
    'kill -TERM $$',
    'kill -KILL $$',
    'echo $SERF_USER_EVENT; echo "$0" "$#" >&2; echo = , =',
    'seq 1 3000',
    'head -c 200000 /dev/zero | tr "\\0" x',
    'exec 0<&-; echo closed',
    'cat /dev/stdin; echo error >/dev/stderr; echo output >/dev/stdout',
    'test -p /dev/stdin && test -p /dev/stdout && echo pipes',
    'sleep 1.3',
    '(sleep 1.5; echo late) & echo early',
    'sleep 60 >/dev/null 2>&1 & kill $!; echo detached',
    'echo with; echo lines; printf "and no end"',
    '',
  ];
  const clusters = [new TestCluster(serf), new TestCluster(tserf)];
  const handlers = [...scripts.map((script) => `user:u=${script}`), '=true', 'query:=echo query'];
  await Promise.all(clusters.map((cluster) => cluster.start(handlers)));

  const outputsOf = (cluster: TestCluster) =>
    cluster.scriptLog().filter((record) => record.includes(' script output: '));
  const outputs = (count: number) =>
    eventually(
      () => expect(clusters.map((cluster) => outputsOf(cluster).length)).toEqual([count, count]),
      {
        withinMs: 60_000,
      },
    );
  await outputs(1);
  for (const cluster of clusters) {
    // Send two events with the same name. The log lines for the second event must come after those
    // for the first.
    await cluster.runSerf('', 'event', '-coalesce=false', 'u', 'the payload');
    await cluster.runSerf('', 'event', '-coalesce=false', 'u');
  }

  await outputs(1 + 2 * (scripts.length + 1));
  const [theirs, ours] = clusters.map((cluster) => cluster.scriptLog());
  expect(ours).toEqual(theirs);
});

test('tserf responds to queries with the same script output as Serf', async () => {
  const clusters = [new TestCluster(serf), new TestCluster(tserf)];
  const handlers = [
    'query:one=echo answer',
    'query:two=echo first',
    'query:two=echo second',
    'query:none=true',
    'query:fails=echo not sent; exit 1',
    'query:killed=echo not sent; kill -KILL $$',
    'query:error=echo on the other channel >&2',
    'query:input=cat',
    'query:late=sleep 2; echo late',
    // The largest response that fits alongside a five-byte node name.
    'query:fits=head -c 978 /dev/zero | tr "\\0" x',
  ];
  await Promise.all(clusters.map((cluster) => cluster.start(handlers)));

  const names = ['one', 'two', 'none', 'fails', 'killed', 'error', 'input', 'fits', 'late'];
  const answers = await Promise.all(
    clusters.map(async (cluster) => {
      const responses: unknown[] = [];
      for (const name of names) {
        const timeout = name === 'late' ? '-timeout=1s' : '-timeout=4s';
        const { stdout } = await cluster.runSerf('', 'query', timeout, '-format=json', name, 'in');
        responses.push([name, JSON.parse(stdout).Responses]);
      }
      return responses;
    }),
  );

  const [theirs, ours] = answers;
  expect(ours).toEqual(theirs);
  expect(theirs).toContainEqual(['fits', { nodeA: 'x'.repeat(978) }]);
  const late = "[WARN] agent: Failed to respond to query 'query: late'";
  await eventually(
    () => {
      for (const cluster of clusters) expect(cluster.scriptLog().join('')).toContain(late);
    },
    { withinMs: 60_000 },
  );
  const [theirLog, ourLog] = clusters.map((cluster) => cluster.scriptLog());
  expect(ourLog).toEqual(theirLog);
});

test('a response from tserf that is larger than a packet reaches Serf', async () => {
  const cluster = new TestCluster(tserf);
  await cluster.start(['query:large=seq 1 3000']);
  await cluster.peer('nodeB', {});

  const { stdout } = await cluster.runSerf(
    'nodeB',
    'query',
    '-timeout=5s',
    '-format=json',
    'large',
  );

  const answer: string = JSON.parse(stdout).Responses.nodeA;
  expect(answer).toHaveLength(8_192);
  expect(answer.endsWith('\n2999\n3000\n')).toBe(true);
});
