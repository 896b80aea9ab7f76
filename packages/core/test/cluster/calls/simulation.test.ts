// Set TSERF_SEEDS to run more seeds.
import { afterEach, expect, test, vi } from 'vitest';
import { RandomSource } from '../../../../simulator/src/determinism/random-source.js';
import type { Calls } from '../../../src/cluster/calls/calls.js';
import { RequestError } from '../../../src/cluster/cluster-error.js';
import type { IncomingRequest } from '../../../src/cluster/cluster-events.js';
import { delay, Network, run } from './network.js';

afterEach(() => void vi.useRealTimers());

/** Calls between three members, while connections break, callers give up and processes restart. */
async function play(seed: number, seen: Set<string>): Promise<string[]> {
  const random = new RandomSource(seed);
  const network = new Network();
  const problems: string[] = [];
  const runs = new Map<string, number>();
  const notRun = new Set<string>();
  let openStreams = 0;
  let unsettled = 0;
  const count = ({ text }: IncomingRequest) => runs.set(text, (runs.get(text) ?? 0) + 1);
  const responders = {
    async get(request: IncomingRequest) {
      count(request);
      await delay(random.exponential(300));
      return request.text.padEnd(random.pick([0, 0, 20_000, 200_000]));
    },
    list(request: IncomingRequest) {
      count(request);
      return (async function* () {
        openStreams += 1;
        try {
          for (let index = 0; index < 30; index += 1) {
            if (random.chance(0.1)) await delay(random.exponential(100));
            yield `${index}`.padEnd(random.pick([0, 30_000]));
          }
        } finally {
          openStreams -= 1;
        }
      })();
    },
  };
  const names = ['a', 'b', 'c'];
  const members = new Map(names.map((name) => [name, network.start(name, responders)]));
  network.fate = () =>
    random.chance(0.9) ? 'arrives' : random.pick(['refused', 'lost', 'unacknowledged', 'held']);

  async function call(from: Calls, text: string): Promise<void> {
    const aborter = new AbortController();
    if (random.chance(0.15)) void delay(random.exponential(200)).then(() => aborter.abort());
    const options = { timeoutMs: random.pick([200, 2_000, 60_000]), signal: aborter.signal };
    if (random.chance(0.6)) {
      const response = await from.sent.send(random.pick(names), 'get', text, options);
      if (response.text.trim() !== text) problems.push(`${text} got another response`);
      seen.add('response');
      return;
    }
    let index = 0;
    for await (const item of from.sent.stream(random.pick(names), 'list', text, options)) {
      if (Number(item.text) !== index++) problems.push(`${text} got a wrong item`);
      if (random.chance(0.01)) return;
      if (random.chance(0.05)) await delay(random.exponential(2_000));
    }
    if (index !== 30) problems.push(`${text} was short`);
    seen.add('stream');
  }

  for (let number = 0; number < 150; number += 1) {
    const name = random.pick(names);
    if (random.chance(0.02)) members.set(name, network.start(name, responders));
    unsettled += 1;
    void call(members.get(name) as Calls, `${number}`)
      .catch((error) => {
        if (!(error instanceof RequestError)) return;
        seen.add(`${error.code} ${error.mayHaveRun}`);
        if (!error.mayHaveRun) notRun.add(`${number}`);
      })
      .finally(() => {
        unsettled -= 1;
      });
    await run(random.exponential(50));
  }
  await run(200_000);

  for (const [text, times] of runs)
    if (times > 1 || notRun.has(text)) problems.push(`${text} ran ${times} times`);
  const left = { unsettled, openStreams, timers: vi.getTimerCount() };
  if (Object.values(left).some(Boolean)) problems.push(`left over: ${JSON.stringify(left)}`);
  return problems.map((problem) => `seed ${seed}: ${problem}`);
}

test('a call runs at most once, its outcome is true, and nothing is left over', async () => {
  const seen = new Set<string>();
  const problems: string[] = [];
  for (let seed = 1; seed <= Number(process.env['TSERF_SEEDS'] ?? 10); seed += 1) {
    vi.useFakeTimers();
    problems.push(...(await play(seed, seen)));
    vi.useRealTimers();
  }

  expect(problems).toEqual([]);
  expect([...seen]).toEqual(
    expect.arrayContaining([
      'response',
      'stream',
      'TIMEOUT true',
      'UNREACHABLE false',
      'UNREACHABLE true',
    ]),
  );
}, 600_000);
