import { setTimeout as sleep } from 'node:timers/promises';
import { Client, type EventRecord } from '@tserf/client';
import { Agent, type CommandLine } from '../../test/harness/agents.ts';
import { type Benchmark, figureOf, interleave, median } from './figures.ts';

const size = 16;
const events = 40;
const crashes = 4;

/** Measures how quickly events and failures propagate through a 16-node cluster. */
export const propagation: Benchmark = async (implementations) => {
  const results = await interleave(implementations, 3, measure);
  return [
    figureOf(results, `event propagation to ${size} agents`, 'ms', (each) => each.eventMs),
    figureOf(results, 'crash detection without crash_watch', 's', (each) => each.crashMs / 1_000),
  ];
};

/** An agent and its event stream. */
interface Listener {
  readonly agent: Agent;
  readonly client: Client;
  readonly records: AsyncIterator<EventRecord>;
}

async function measure(line: CommandLine) {
  const agents = [await Agent.start(line, { node: 'bench-1' })];
  for (let index = 2; index <= size; index += 1) {
    const flags = [`-join=${agents[0]?.gossip}`, '-log-level=info'];
    agents.push(await Agent.start(line, { node: `bench-${index}`, flags }));
  }
  await sleep(10_000); // Let join gossip settle.
  const listeners = await Promise.all(agents.map(listen));

  const eventsMs: number[] = [];
  for (let index = 0; index < events; index += 1) {
    const sender = listeners[index % size] as Listener;
    const fromMs = performance.now();
    await sender.client.event(`event-${index}`);
    await Promise.all(listeners.map((each) => until(each, ({ type }) => type === 'user')));
    eventsMs.push(performance.now() - fromMs);
    await sleep(500);
  }

  const crashesMs: number[] = [];
  for (let index = 0; index < crashes; index += 1) {
    const { agent, client } = listeners.pop() as Listener;
    const fromMs = performance.now();
    await agent.kill();
    await client.close();
    const names = (record: EventRecord) =>
      record.type === 'member-failed' && record.members.some(({ name }) => name === agent.node);
    await Promise.all(listeners.map((each) => until(each, names)));
    crashesMs.push(performance.now() - fromMs);
  }
  for (const { client } of listeners) await client.close();
  await Promise.all(agents.map((agent) => agent.kill()));
  return { eventMs: median(eventsMs), crashMs: median(crashesMs) };
}

async function listen(agent: Agent): Promise<Listener> {
  const client = await Client.connect({ address: agent.rpc });
  const stream = await client.events({ filter: 'user,member-failed' });
  return { agent, client, records: stream[Symbol.asyncIterator]() };
}

async function until({ records }: Listener, isWanted: (record: EventRecord) => boolean) {
  for (;;) {
    const { value, done } = await records.next();
    if (done) throw new Error('an agent has closed its event stream');
    if (isWanted(value)) return;
  }
}
