import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  encodeMessage,
  encodePushPull,
  encodeSerfMessage,
  type PushPullNode,
  serfVersions,
} from '@tserf/core/pure';
import { Agent, type CommandLine } from '../../test/harness/agents.ts';
import { type Benchmark, figureOf, interleave } from './figures.ts';

const members = 10_000;

/** Measures how long an agent stops answering pings during a large push/pull. */
export const exchange: Benchmark = async (implementations) => {
  const results = await interleave(implementations, 5, measure);
  const what = `longest pause while ${members.toLocaleString('en')} members`;
  return [
    figureOf(results, `${what} are added`, 'ms', (each) => each.addedMs),
    figureOf(results, `${what} are compared`, 'ms', (each) => each.comparedMs),
  ];
};

async function measure(line: CommandLine) {
  const agent = await Agent.start(line, { node: 'bench', flags: ['-log-level=err'] });
  const port = Number(agent.gossip.split(':')[1]);
  const request = stateOf(members);
  const addedMs = await longestPause(port, () => exchangeStates(port, request));
  await sleep(3_000);
  const comparedMs = await longestPause(port, () => exchangeStates(port, request));
  await agent.kill();
  return { addedMs, comparedMs };
}

/** Pings the agent every millisecond and returns the longest wait for an ack. */
async function longestPause(port: number, during: () => Promise<void>): Promise<number> {
  const socket = createSocket('udp4');
  socket.connect(port, '127.0.0.1');
  await once(socket, 'connect');
  let longestMs = 0;
  let sequence = 0;
  /** When the oldest unanswered ping was sent. */
  let sinceMs: number | undefined;
  socket.on('message', () => {
    if (sinceMs !== undefined) longestMs = Math.max(longestMs, performance.now() - sinceMs);
    sinceMs = undefined;
  });
  const timer = setInterval(() => {
    sequence += 1;
    sinceMs ??= performance.now();
    const source = { sourceAddress: undefined, sourcePort: 0, sourceNode: '' };
    socket.send(encodeMessage({ type: 'ping', sequence, node: '', ...source }));
  }, 1);
  await during();
  await sleep(500);
  clearInterval(timer);
  socket.close();
  return longestMs;
}

async function exchangeStates(port: number, request: Uint8Array): Promise<void> {
  const socket = connect(port, '127.0.0.1');
  socket.write(request);
  socket.resume();
  await once(socket, 'close');
}

/** Encodes a push/pull message with `count` members. */
function stateOf(count: number): Uint8Array {
  const names = Array.from({ length: count }, (_, index) => `member-${index}`);
  const userState = encodeSerfMessage({
    type: 'state',
    ltime: 1,
    statusLTimes: new Map(names.map((name) => [name, 1])),
    leftMembers: [],
    eventLTime: 1,
    events: [],
    queryLTime: 1,
  });
  const nodes = names.map(
    (name, index): PushPullNode => ({
      name,
      // The agent will contact these members, so avoid 127.1.0.x, which the examples use.
      address: Uint8Array.of(127, 100, index >> 8, index & 0xff),
      port: 7_946,
      // The tag role=web.
      meta: Buffer.from('ff81a4726f6c65a3776562', 'hex'),
      incarnation: 1,
      state: 'alive',
      versions: serfVersions(5),
    }),
  );
  return encodePushPull({ join: false, nodes, userState });
}
