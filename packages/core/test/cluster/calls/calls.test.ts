import { AsyncLocalStorage } from 'node:async_hooks';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { callerLimits, responderLimits } from '../../../src/cluster/calls/limits.js';
import type { IncomingRequest } from '../../../src/cluster/cluster-events.js';
import type { SerfMember } from '../../../src/serf/member.js';
import { delay, type Fate, Network, run, watch } from './network.js';

let network: Network;
beforeEach(() => {
  vi.useFakeTimers();
  network = new Network();
});
afterEach(() => void vi.useRealTimers());

const long = { timeoutMs: 600_000 };
const never = () => new Promise(() => {});
const echo = ({ text }: IncomingRequest) => text;
const times = <T>(length: number, make: (index: number) => T) =>
  Array.from({ length }, (_, index) => make(index));
const { calls: openLimit } = callerLimits.open;

/** Gives the next attempts on a lane these fates. */
function inject(lane: string, ...fates: Fate[]): void {
  network.fate = (batch) => (batch.lane === lane && fates.shift()) || 'arrives';
}

describe('budgets', () => {
  test("a hung member doesn't delay the calls to a healthy one", async () => {
    const a = network.start('a');
    network.start('hung', { get: never });
    network.start('healthy', { get: echo });
    times(3 * openLimit, () => watch(a.sent.send('hung', 'get')));

    const outcome = watch(a.sent.send('healthy', 'get', 'x'));
    await run(5);

    expect(outcome.value?.text).toBe('x');
  });

  test("one member's hung calls don't keep out those of another", async () => {
    const a = network.start('a');
    const b = network.start('b');
    network.start('c', { get: ({ from }) => (from === 'a' ? never() : 'x') });
    times(3 * openLimit, () => watch(a.sent.send('c', 'get')));
    await run(5);

    const outcome = watch(b.sent.send('c', 'get'));
    await run(5);

    expect(outcome.value?.text).toBe('x');
  });

  test('calls wait for room in order, with the payload that they had', async () => {
    const a = network.start('a');
    const started: number[] = [];
    network.start('b', { get: ({ payload }) => started.push(payload?.[0] ?? -1) && delay(100) });
    const payload = new Uint8Array(1);

    const outcomes = times(3_000, (index) => watch(a.sent.send('b', 'get', payload.fill(index))));
    await run(50);
    expect(started).toHaveLength(openLimit);
    await run(400);

    expect(started).toEqual(times(3_000, (index) => index % 256));
    expect(outcomes.filter(({ value }) => value === undefined)).toEqual([]);
  });

  test('a call that expires while it waits has not run, and never does', async () => {
    const a = network.start('a');
    const late = vi.fn();
    network.start('b', { slow: () => delay(1_000), late });
    times(openLimit, () => a.sent.send('b', 'slow'));

    const outcome = watch(a.sent.send('b', 'late', '', { timeoutMs: 500 }));
    await run(3_000);

    expect(outcome.error).toMatchObject({ code: 'TIMEOUT', mayHaveRun: false });
    expect(late).not.toHaveBeenCalled();
  });

  test('what waits is bounded', async () => {
    const a = network.start('a');
    network.start('b', { get: never });
    const payload = new Uint8Array(59_000);

    const outcomes = times(5_000, () => watch(a.sent.send('b', 'get', payload, long)));
    await run(5);

    expect(outcomes[4_000]).toEqual({});
    expect(outcomes.at(-1)?.error).toMatchObject({ code: 'REFUSED', mayHaveRun: false });
  });

  test('a responder that never finishes gives up its places at the deadline, and is reported once', async () => {
    const a = network.start('a');
    network.start('b', { hang: never, get: echo });
    for (let round = 0; round < 3; round += 1) {
      times(openLimit, () => watch(a.sent.send('b', 'hang', '', { timeoutMs: 100 })));
      await run(200);
    }

    const outcome = watch(a.sent.send('b', 'get', 'x'));
    await run(3_000);

    expect(outcome.value?.text).toBe('x');
    expect(network.warnings).toEqual([expect.stringContaining("'hang' is still running")]);
  });

  test('a responder that stops at its deadline is not reported', async () => {
    const a = network.start('a');
    network.start('b', { slow: () => delay(150) });

    const outcome = watch(a.sent.send('b', 'slow', '', { timeoutMs: 100 }));
    await run(3_000);

    expect(outcome.error).toMatchObject({ code: 'TIMEOUT', mayHaveRun: true });
    expect(network.warnings).toEqual([]);
  });

  test('a member that ignores its budget is refused', async () => {
    network.start('b', { hang: never });
    let outcomes: ReturnType<typeof watch>[] = [];

    for (let process = 0; process < 3; process += 1) {
      const a = network.start('a');
      outcomes = times(openLimit, () => watch(a.sent.send('b', 'hang', '', long)));
      await run(5);
    }

    expect(outcomes[0]?.error).toMatchObject({ code: 'REFUSED', mayHaveRun: false });
  });

  test('no more calls are started while their responses pile up', async () => {
    const a = network.start('a');
    const respond = vi.fn(() => new Uint8Array(2 ** 20));
    network.start('b', { large: respond });
    network.fate = ({ lane }) => (lane === 'large' ? 'held' : 'arrives');

    const outcomes = times(100, () => watch(a.sent.send('b', 'large').then(() => 'ok')));
    await run(1_000);
    expect(respond).toHaveBeenCalledTimes(responderLimits.unacknowledgedBytes / 2 ** 20);
    inject('large');
    await run(1_000);

    expect(outcomes).toEqual(times(100, () => ({ value: 'ok' })));
  });

  test('a response for which there is no room becomes an error, which arrives', async () => {
    const a = network.start('a');
    const response = new Uint8Array(2 ** 20);
    network.start('b', { large: () => delay(10).then(() => response) });
    network.fate = ({ lane }) => (lane === 'large' ? 'held' : 'arrives');

    const outcomes = times(260, () => watch(a.sent.send('b', 'large')));
    await run(100);

    expect(outcomes.at(-1)?.error?.message).toContain('too many large responses');
  });
});

describe('a call', () => {
  test.for([50, Infinity])(
    'fails at once if its process ends, and is back in %d ms',
    async (ms) => {
      const a = network.start('a');
      const respond = vi.fn(never);
      network.start('b', { hang: respond });
      const outcome = watch(a.sent.send('b', 'hang', '', long));
      await run(100);

      network.kill('b');
      if (ms < Infinity) void delay(ms).then(() => network.start('b', { hang: respond }));
      await run(300);

      expect(outcome.error).toMatchObject({ code: 'UNREACHABLE', mayHaveRun: true });
      expect(respond).toHaveBeenCalledOnce();
    },
  );

  test.for([
    ['calls', ['unacknowledged']],
    ['calls', ['unacknowledged', 'refused']],
    ['replies', ['refused', 'lost', 'unacknowledged']],
  ] as const)('runs once and is answered if its %s are %s', async ([lane, fates]) => {
    const a = network.start('a');
    const respond = vi.fn(() => delay(500).then(() => 'x'));
    network.start('b', { get: respond });
    inject(lane, ...fates);

    const outcome = watch(a.sent.send('b', 'get'));
    await run(2_000);

    expect(outcome.value?.text).toBe('x');
    expect(respond).toHaveBeenCalledOnce();
  });

  test.for([
    ['lost', true],
    ['refused', false],
  ] as const)('that is %s fails soon, and is not sent again', async ([fate, mayHaveRun]) => {
    const a = network.start('a');
    const respond = vi.fn();
    network.start('b', { get: respond });
    inject('calls', fate);

    const outcome = watch(a.sent.send('b', 'get', '', long));
    await run(200);

    expect(outcome.error).toMatchObject({ code: 'UNREACHABLE', mayHaveRun });
    expect(respond).not.toHaveBeenCalled();
  });

  test('is not taken for lost while its large response is on its way', async () => {
    const a = network.start('a');
    network.start('b', { large: () => new Uint8Array(200_000) });
    inject('large', ...times(60, () => 'held' as const));

    const outcome = watch(a.sent.send('b', 'large'));
    await run(4_000);

    expect(outcome.value?.payload?.length).toBe(200_000);
  });

  test('that has waited for a stalled process runs only if its caller is still waiting', async () => {
    const a = network.start('a');
    const respond = vi.fn(echo);
    network.start('b', { get: respond });
    network.fate = () => 'held';
    watch(a.sent.send('b', 'get', 'expired', { timeoutMs: 1_000 }));
    await run(45_000);
    const fresh = watch(a.sent.send('b', 'get', 'fresh', { timeoutMs: 1_000 }));

    network.stalledMs = 45_000;
    inject('calls');
    await run(200);

    expect(fresh.value?.text).toBe('fresh');
    expect(respond).toHaveBeenCalledOnce();
  });

  test('is not started after its deadline', async () => {
    const a = network.start('a');
    const respond = vi.fn();
    network.start('b', { get: respond });
    inject('calls', ...times(4, () => 'held' as const));

    watch(a.sent.send('b', 'get', '', { timeoutMs: 100 }));
    await run(1_000);

    expect(respond).not.toHaveBeenCalled();
  });

  test.for([
    ['its deadline', 'TimeoutError'],
    ['an abort', 'AbortError'],
    ['an abort whose message is lost', 'AbortError'],
    ['a restart of the caller', 'AbortError'],
    ['the end of its own node', 'AbortError'],
  ] as const)("aborts its responder's signal after %s", async ([cause, name]) => {
    const a = network.start('a');
    const signals: AbortSignal[] = [];
    network.start('b', { wait: ({ signal }) => signals.push(signal) && never() });
    const aborter = new AbortController();
    const timeoutMs = cause === 'its deadline' ? 1_000 : 600_000;
    watch(a.sent.send('b', 'wait', '', { timeoutMs, signal: aborter.signal }));
    await run(500);
    expect(signals[0]?.aborted).toBe(false);

    if (cause.endsWith('lost')) inject('calls', 'lost');
    if (cause.startsWith('an abort')) aborter.abort();
    if (cause.endsWith('caller')) network.start('a');
    if (cause.endsWith('node')) network.kill('b');
    await run(1_000);

    expect(signals[0]?.reason?.name).toBe(name);
  });

  test.for([
    ['no prototype', Object.create(null)],
    ['a number as its message', Object.assign(new Error(), { message: 7 })],
  ])('fails if its responder throws a value with %s', async ([, value]) => {
    const a = network.start('a');
    network.start('b', { get: () => Promise.reject(value) });

    const outcome = watch(a.sent.send('b', 'get', '', { signal: null as never }));
    await run(10);

    expect(outcome.error?.code).toBe('REMOTE_ERROR');
  });

  test("does not get the context that another call's responder has entered", async () => {
    const user = new AsyncLocalStorage<string>();
    const a = network.start('a');
    network.start('b', {
      enter: () => user.enterWith('ada'),
      get: () => user.getStore() ?? 'nobody',
    });

    const outcomes = ['enter', 'enter', 'get'].map((name) => watch(a.sent.send('b', name)));
    await run(10);

    expect(outcomes[2]?.value?.text).toBe('nobody');
  });

  test('to a member that has left fails as soon as its process ends', async () => {
    const a = network.start('a');
    network.start('b', { hang: never });
    const outcome = watch(a.sent.send('b', 'hang', '', long));
    await run(10);
    a.memberGone('b', 'left');
    await run(100);
    expect(outcome).toEqual({});

    network.kill('b');
    await run(300);

    expect(outcome.error).toMatchObject({ code: 'UNREACHABLE', mayHaveRun: true });
    expect(outcome.error?.message).toContain('the member left');
  });

  test('of 20 kB shares a frame with others, and its payload keeps none of them alive', async () => {
    const a = network.start('a');
    network.start('b', { get: ({ payload }) => payload });
    const lanes: string[] = [];
    network.fate = ({ lane }) => {
      lanes.push(lane);
      return 'arrives';
    };
    const payloads = times(6, (index) => new Uint8Array(20_000).fill(index));

    const outcomes = payloads.map((payload) => watch(a.sent.send('b', 'get', payload)));
    await run(10);

    expect(outcomes.map(({ value }) => value?.payload)).toEqual(payloads);
    expect(outcomes[3]?.value?.payload?.buffer.byteLength).toBe(20_000);
    // After a pause, the first call is sent at once.
    expect(lanes.filter((lane) => lane === 'calls')).toHaveLength(2);
  });

  test('fails with the cause if its responder is a generator that is not async', async () => {
    const a = network.start('a');
    network.start('b', {
      *list() {
        yield 'x';
      },
    });

    const outcome = watch(a.sent.send('b', 'list'));
    await run(10);

    expect(outcome.error?.message).toContain('got Generator');
  });

  test('is answered before the next responder can block the thread', async () => {
    const a = network.start('a');
    const answered: string[] = [];
    network.start('b', {
      work: async ({ text }) => {
        answered.push(`start ${text}`);
        return { toJSON: () => answered.push(`reply ${text}`) };
      },
    });
    watch(a.sent.send('b', 'missing'));

    times(2, (index) => watch(a.sent.send('b', 'work', index)));
    await run(10);

    expect(answered).toEqual(['start 0', 'reply 0', 'start 1', 'reply 1']);
  });
});

describe('a call by key', () => {
  const byKey = { key: 'k' };
  beforeEach(() => {
    network.ranking = ['b', 'c', 'd'].map((name) => ({ name }) as SerfMember);
  });

  test('goes to the next owner whose process is there, with the payload that it had', async () => {
    const a = network.start('a');
    network.start('d', { get: echo });
    const payload = Buffer.from('x');

    const single = watch(a.sent.send(byKey, 'get', payload));
    const items = watch(Array.fromAsync(a.sent.stream(byKey, 'get', 'y')));
    payload.fill(0);
    await run(20);

    expect(single.value).toMatchObject({ from: 'd', text: 'x' });
    expect(items.value).toMatchObject([{ from: 'd', text: 'y' }]);
  });

  test.for([
    ['may have run', 'UNREACHABLE', { get: never }],
    ['has no responder', 'NO_RESPONDER', {}],
    ['throws', 'REMOTE_ERROR', { get: () => Promise.reject(new Error('no')) }],
  ] as const)('that %s goes to nobody else', async ([, code, responders]) => {
    const a = network.start('a');
    const respond = vi.fn();
    network.start('b', responders);
    network.start('c', { get: respond });

    const outcome = watch(a.sent.send(byKey, 'get'));
    await run(10);
    network.kill('b');
    await run(1_000);

    expect(outcome.error).toMatchObject({ code, member: 'b' });
    expect(respond).not.toHaveBeenCalled();
  });

  test('has one deadline for all of its attempts', async () => {
    const a = network.start('a');
    network.start('b');
    network.start('c', { get: never });
    inject('calls', 'held', 'held', 'held', 'held', 'refused');

    const outcome = watch(a.sent.send(byKey, 'get', '', { timeoutMs: 300 }));
    await run(310);

    expect(outcome.error).toMatchObject({ code: 'TIMEOUT', member: 'c' });
  });

  test('has not run if all owners are gone, or if there is none', async () => {
    const a = network.start('a');

    const allGone = watch(a.sent.send(byKey, 'get'));
    await run(20);
    network.ranking = [];
    const none = watch(a.sent.send({ key: 'k', tags: { role: 'db' }, quorum: 2 }, 'get'));
    await run(1);

    expect(allGone.error).toMatchObject({ code: 'UNREACHABLE', member: 'd', mayHaveRun: false });
    expect(none.error).toMatchObject({ code: 'NO_OWNER', mayHaveRun: false });
    expect(none.error?.message).toContain('fewer than 2 members with the tags {"role":"db"}');
  });
});

describe('a stream', () => {
  /** Starts a responder that counts without end, and returns the items as they are read. */
  function counting(options = {}, bytes = 1) {
    const state = { produced: 0, isClosed: false, signal: undefined as AbortSignal | undefined };
    const a = network.start('a');
    const b = network.start('b', {
      async *count({ signal }) {
        state.signal = signal;
        try {
          for (;;) yield `${state.produced++}`.padEnd(bytes);
        } finally {
          state.isClosed = true;
        }
      },
    });
    const items = a.sent.stream('b', 'count', '', options);
    async function read(count: number, forMs = 1_000) {
      const texts: number[] = [];
      const reading = async () => {
        while (texts.length < count) texts.push(Number((await items.next()).value?.text));
      };
      const outcome = watch(reading());
      await run(forMs);
      return outcome.error ?? texts;
    }
    return { state, items, read, a, b };
  }

  test('stays a bounded way ahead of its reader, whose pauses are no timeout', async () => {
    const { state, read } = counting({ timeoutMs: 100 }, 64 * 1_024);
    await read(1);
    expect(state.produced).toBeLessThan(10);

    await run(3_600_000);

    expect(await read(500)).toEqual(times(500, (index) => index + 1));
    expect(state.produced).toBeLessThan(501 + 70);
    expect(state.signal?.aborted).toBe(false);
  });

  test('is closed when the loop is left', async () => {
    const { state, items, read, a, b } = counting();
    await read(3);

    await items.return();
    await run(10);

    expect([state.isClosed, state.signal?.aborted]).toEqual([true, true]);
    expect([a.sent.isIdle, b.received.isIdle, vi.getTimerCount()]).toEqual([true, true, 0]);
  });

  test('is closed, and yields nothing more, when the signal of a paused reader is aborted', async () => {
    const aborter = new AbortController();
    const { state, read } = counting({ signal: aborter.signal });
    await read(1);

    aborter.abort();
    await run(10);

    expect(state.isClosed).toBe(true);
    expect(await read(1)).toMatchObject({ name: 'AbortError' });
  });

  test.for(['has restarted', 'is gone'])('is closed if its reader %s', async (what) => {
    const { state, read } = counting();
    await read(1);

    if (what === 'is gone') network.kill('a');
    else network.start('a');
    await run(12_000);

    expect(state.isClosed).toBe(true);
  });

  test('fails if its process ends', async () => {
    const { read } = counting(long);
    await read(1);

    network.kill('b');

    expect(await read(10_000)).toMatchObject({ code: 'UNREACHABLE', mayHaveRun: true });
  });

  test('has each item once, although connections break', async () => {
    const { read } = counting({}, 4_000);
    const attempts = new Map<string, number>();
    network.fate = ({ lane }) => {
      const attempt = attempts.get(lane) ?? 0;
      attempts.set(lane, attempt + 1);
      return (['arrives', 'unacknowledged', 'arrives', 'lost'] as const)[attempt % 4] as Fate;
    };

    expect(await read(300, 30_000)).toEqual(times(300, (index) => index));
  });

  test('fails, and is not short, if its last items could not be delivered', async () => {
    const a = network.start('a');
    network.start('b', {
      async *list() {
        yield 'x'.repeat(20_000);
        await delay(30_000);
      },
    });
    network.fate = ({ content }) => (content.length > 20_000 ? 'lost' : 'arrives');

    const outcome = watch(Array.fromAsync(a.sent.stream('b', 'list', '', long)));
    await run(70_000);

    expect(outcome.error?.message).toContain('a part of the stream was lost');
  });

  test.for([
    ['throws', () => Promise.reject(new Error('disk full')), 'REMOTE_ERROR'],
    ['yields too much', () => new Uint8Array(2 ** 20 + 1), 'REMOTE_ERROR'],
    ['hangs', never, 'TIMEOUT'],
  ] as const)('fails after its items if the responder %s', async ([, last, code]) => {
    const a = network.start('a');
    network.start('b', {
      async *list() {
        for (const text of 'abc') yield await delay(800).then(() => text);
        yield last();
      },
    });
    const texts: string[] = [];
    const reading = async () => {
      for await (const { text } of a.sent.stream('b', 'list', '', { timeoutMs: 1_000 }))
        texts.push(text);
    };

    const outcome = watch(reading());
    await run(5_000);

    expect([texts.join(''), outcome.error?.code]).toEqual(['abc', code]);
  });

  test('of the web kind is canceled while it is idle', async () => {
    const cancel = vi.fn();
    const a = network.start('a');
    network.start('b', { idle: () => new ReadableStream({ cancel }) });

    watch(a.sent.stream('b', 'idle', '', { timeoutMs: 100 }).next());
    await run(200);

    expect(cancel).toHaveBeenCalled();
  });

  test('reports the error of a Node.js stream that fails before it is read', async () => {
    const a = network.start('a');
    network.start('b', {
      async *large() {
        for (;;) yield new Uint8Array(2 ** 20);
      },
      file: () => new Readable().destroy(new Error('no such file')),
    });
    network.fate = ({ lane }) => (lane === 'streams' ? 'held' : 'arrives');
    times(5, () => watch(a.sent.stream('b', 'large').next()));
    await run(10);

    const outcome = watch(a.sent.stream('b', 'file').next());
    await run(10);
    inject('streams');
    await run(500);

    expect(outcome.error?.message).toContain('no such file');
  });

  test('may be empty, and a single response is its only item', async () => {
    const a = network.start('a');
    network.start('b', { async *none() {}, get: echo });

    const [none, one] = ['none', 'get'].map((name) =>
      watch(Array.fromAsync(a.sent.stream('b', name, 'x'), ({ text }) => text)),
    );
    await run(10);

    expect([none, one]).toEqual([{ value: [] }, { value: ['x'] }]);
  });

  test('is released, and an error, if the caller expects a single response', async () => {
    const file = Readable.from(['x']);
    const a = network.start('a');
    network.start('b', { file: () => file });

    const outcome = watch(a.sent.send('b', 'file'));
    await run(10);

    expect(outcome.error?.message).toContain('use requestStream');
    expect(file.destroyed).toBe(true);
  });
});
