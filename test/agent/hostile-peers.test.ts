// @module-tag ci
import { createSocket } from 'node:dgram';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@tserf/client';
import { afterEach, expect, test } from 'vitest';
import { Agent, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll } from '../harness/processes.ts';

afterEach(killAll);

const text = (value: string) => Buffer.concat([Buffer.of(0xa0 | value.length), Buffer.from(value)]);
const map = (fields: Readonly<Record<string, Buffer>>) =>
  Buffer.concat([
    Buffer.of(0x80 | Object.keys(fields).length),
    ...Object.entries(fields).flatMap(([key, value]) => [text(key), value]),
  ]);
const number = (value: number) => Buffer.of(0xcd, value >> 8, value & 0xff);
const nil = Buffer.of(0xc0);
const list = (...items: Buffer[]) => Buffer.concat([Buffer.of(0x90 | items.length), ...items]);
const long = (value: number) => {
  const head = Buffer.of(0xce, 0, 0, 0, 0);
  head.writeUInt32BE(value, 1);
  return head;
};

test('65,000 events with the same Lamport time in a push/pull delay neither probes nor clients', async () => {
  const target = await Agent.start(tserf, { node: 'target', flags: ['-disable-compression'] });
  const gossipPort = Number(target.gossip.split(':')[1]);
  const client = await Client.connect({ address: target.rpc });
  const count = 65_000;
  const pushes = 5;
  const events = Array.from({ length: count }, (_, index) =>
    map({ Name: text(`e${index}`), Payload: nil }),
  );
  const group = map({
    Events: Buffer.concat([Buffer.of(0xdc, count >> 8, count & 0xff), ...events]),
    LTime: Buffer.of(5),
  });
  const userState = Buffer.concat([
    Buffer.of(2),
    map({
      EventLTime: Buffer.of(6),
      Events: list(group),
      LTime: Buffer.of(1),
      LeftMembers: nil,
      QueryLTime: Buffer.of(1),
      StatusLTimes: Buffer.of(0x80),
    }),
  ]);
  const header = {
    Join: Buffer.of(0xc2),
    Nodes: Buffer.of(0),
    UserStateLen: long(userState.length),
  };
  const pushPull = Buffer.concat([Buffer.of(6), map(header), userState]);
  const send = () =>
    new Promise<void>((resolve) => {
      const stream = connect(gossipPort, '127.0.0.1', () => stream.end(pushPull));
      stream
        .on('error', () => undefined)
        .on('close', () => resolve())
        .resume();
    });

  const startupSeconds = cpuSeconds(target);
  let isOver = false;
  const pushed = (async () => {
    for (let times = 0; times < pushes; times += 1) await send();
  })().finally(() => {
    isOver = true;
  });
  const probes = probing(target, () => isOver);
  const waitsMs: number[] = [];
  while (!isOver) {
    const askedMs = performance.now();
    await client.members();
    waitsMs.push(performance.now() - askedMs);
    await sleep(50);
  }
  await pushed;

  // Response times depend on machine load, so their limit is generous. CPU time is much more
  // stable.
  expect(Math.max(...waitsMs, ...(await probes))).toBeLessThan(10_000);
  expect((cpuSeconds(target) - startupSeconds) / pushes).toBeLessThan(1.5 * startupSeconds);
  // The agent keeps a limited number of events for each Lamport time. It refuses and counts the
  // rest.
  await target.process.printed(/message refused: too many user events at Lamport time 5/);
  await eventually(
    async () => {
      const { serf: counters } = await client.stats();
      expect(Number(counters?.['bad_messages'])).toBeGreaterThan(count / 2);
      expect(counters).toMatchObject({ event_time: '6' });
    },
    { withinMs: 60_000 },
  );
  expect(await target.statuses()).toEqual({ target: 'alive' });
  await client.close();
});

/** Returns the CPU time that the agent's process has used so far, in seconds. */
function cpuSeconds(agent: Agent): number {
  const stat = readFileSync(`/proc/${agent.process.pid}/stat`, 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

/** Pings the agent until `isOver()` is true. Returns the latency of each ack, in milliseconds. */
async function probing(target: Agent, isOver: () => boolean): Promise<number[]> {
  const socket = createSocket('udp4');
  await new Promise<void>((resolve) => socket.bind(0, '127.0.0.1', resolve));
  const tookMs: number[] = [];
  for (let sequence = 1_000; !isOver(); sequence += 1) {
    const wanted = Buffer.concat([text('SeqNo'), number(sequence)]);
    const sentMs = performance.now();
    const answered = new Promise<void>((resolve) => {
      const onMessage = (message: Buffer) => {
        if (!message.includes(wanted)) return;
        socket.off('message', onMessage);
        resolve();
      };
      socket.on('message', onMessage);
    });
    const ping = Buffer.concat([
      Buffer.of(0),
      map({ Node: text('target'), SeqNo: number(sequence) }),
    ]);
    socket.send(ping, Number(target.gossip.split(':')[1]), '127.0.0.1');
    await Promise.race([answered, sleep(5_000)]);
    tookMs.push(performance.now() - sentMs);
    await sleep(20);
  }
  socket.close();
  return tookMs;
}
