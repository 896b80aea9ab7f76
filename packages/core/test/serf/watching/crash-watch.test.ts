import { describe, expect, test } from 'vitest';
import type { PortState, WatchEnd } from '../../../src/serf/input.js';
import { withMarker } from '../../../src/serf/marker.js';
import type { SerfOutput } from '../../../src/serf/output.js';
import { profiles } from '../../../src/swim/options.js';
import { decodeMessage } from '../../../src/wire/message-codec.js';
import type { GossipMessage } from '../../../src/wire/messages.js';
import { encodeTags } from '../../../src/wire/tags.js';
import { aliveOf } from '../../swim/engine-under-test.js';
import { elsewhere, Network, type NodeUnderTest, serfOptions } from '../nodes-under-test.js';

const tags = encodeTags({}, 5);
const meta = withMarker(tags, { crashWatch: true });
const checkMs = 50 + profiles.local.probeTimeoutMs + 1;

/** The probe interval bounds a check, so it can't be set to 0 to turn off the probes. */
class NetworkWithoutProbes extends Network {
  override perform(node: NodeUnderTest, output: SerfOutput): void {
    const timer = output.type === 'schedule' ? output.timer : undefined;
    if (timer?.type !== 'swim' || timer.timer.type !== 'probeTick') super.perform(node, output);
  }
}

/**
 * One watcher, `self` at 10.0.0.1, whose probes are off. The other members exist only in its list.
 * `others` has the last byte of each one's address.
 */
class Watcher {
  readonly network = new NetworkWithoutProbes();
  readonly self = this.network.start('self', {
    swim: { ...serfOptions('self', 7_000, {}).swim, pushPullIntervalMs: 0 },
  });

  constructor(others: Record<string, number> = { second: 3 }, openingMs = 0) {
    for (const [name, host] of Object.entries({ victim: 2, ...others }))
      this.hear(aliveOf(name, host, { meta: name.startsWith('serf') ? tags : meta }));
    this.network.runFor(openingMs);
  }

  get watches() {
    return this.self.outputs.flatMap((output) =>
      output.type === 'watch' && output.node === 'victim' ? output.watch : [],
    );
  }

  get isVictimFailed(): boolean {
    return this.self.node.member('victim')?.status === 'failed';
  }

  hear(message: GossipMessage): void {
    this.self.feed({ type: 'message', message, from: elsewhere, via: 'packet' });
  }

  /** Ends the watch stream, and runs until just after the port was checked. */
  loseStream({ isOpen = true, end = 'closed' as WatchEnd, port = 'refused' as PortState } = {}) {
    const watch = this.watches.at(-1) as number;
    if (isOpen) this.self.feed({ type: 'watchOpened', watch });
    this.self.feed({ type: 'watchEnded', watch, end });
    this.network.runFor(51);
    this.self.feed({ type: 'portChecked', watch, port });
  }

  /** Runs for a while, during which the second watcher keeps reporting, and the port refuses. */
  runRefused(forMs: number): void {
    for (let elapsedMs = 0; elapsedMs < forMs; elapsedMs += 10) {
      const before = this.self.outputs.length;
      this.report();
      this.network.runFor(10);
      for (const output of this.self.outputs.slice(before)) {
        if (output.type === 'checkPort')
          this.self.feed({ type: 'portChecked', watch: output.watch, port: 'refused' });
      }
    }
  }

  report(from = 'second', incarnation = 1): SerfOutput[] {
    return this.self.receive({ type: 'crashReport', node: 'victim', incarnation, from });
  }

  /** Acks a message of this type, by default the latest, as the victim or a helper would. */
  ack(type: 'ping' | 'indirectPing', index = -1): void {
    const sent = sentIn(this.self.outputs).filter(({ message }) => message.type === type);
    const ping = sent.at(index)?.message;
    if (ping?.type !== type) throw new Error(`no ${type} was sent`);
    this.hear({ type: 'ack', sequence: ping.sequence, payload: undefined });
  }
}

function sentIn(outputs: readonly SerfOutput[]) {
  return outputs.flatMap((output) =>
    output.type === 'packet'
      ? output.parts.map((part) => ({ to: output.to.host, message: decodeMessage(part) }))
      : [],
  );
}

test('with all four signs, every member gets an ordinary dead message at once', () => {
  const watcher = new Watcher({ second: 3, serf: 4 });
  watcher.loseStream();
  watcher.network.runFor(checkMs - 51);
  expect(watcher.isVictimFailed).toBe(false);

  const sent = sentIn(watcher.report());

  expect(watcher.isVictimFailed).toBe(true);
  expect(sent.map(({ to }) => to).sort()).toEqual(['10.0.0.2', '10.0.0.3', '10.0.0.4']);
  for (const { message } of sent)
    expect(message).toEqual({ type: 'dead', node: 'victim', incarnation: 1, from: 'self' });
});

test('a report that comes first counts, but only after the whole probe timeout', () => {
  const watcher = new Watcher();
  watcher.loseStream();
  watcher.report();

  watcher.network.runFor(checkMs - 60);
  expect(watcher.isVictimFailed).toBe(false);
  watcher.network.runFor(10);
  expect(watcher.isVictimFailed).toBe(true);
});

test.each<[string, Record<string, number>, (watcher: Watcher) => void]>([
  ['there is no other tserf member', { serf: 3 }, () => {}],
  ['all watchers share an address', { second: 1 }, (watcher) => watcher.report()],
])('the verdict needs less if %s', (_, others, confirm) => {
  const watcher = new Watcher(others);
  watcher.loseStream();
  confirm(watcher);

  watcher.network.runFor(checkMs);

  expect(watcher.isVictimFailed).toBe(true);
});

test.each<[string, (watcher: Watcher) => void]>([
  ['the stream was never established', (watcher) => watcher.loseStream({ isOpen: false })],
  ['the member said goodbye', (watcher) => watcher.loseStream({ end: 'goodbye' })],
  ['the stream timed out', (watcher) => watcher.loseStream({ end: 'failed' })],
  [
    'the port is silent after a reset',
    (watcher) => watcher.loseStream({ end: 'reset', port: 'silent' }),
  ],
  ['the port accepts connections', (watcher) => watcher.loseStream({ port: 'open' })],
  ['the port could not be checked', (watcher) => watcher.loseStream({ port: 'unknown' })],
  ...(['ping', 'indirectPing'] as const).map((type): [string, (watcher: Watcher) => void] => [
    `the last ${type} gets an ack`,
    (watcher) => {
      watcher.loseStream();
      watcher.network.runFor(checkMs - 60);
      watcher.ack(type);
    },
  ]),
  [
    'the member has announced a new incarnation',
    (watcher) => {
      watcher.loseStream();
      watcher.hear(aliveOf('victim', 2, { meta, incarnation: 2 }));
    },
  ],
  [
    'the watcher was stalled',
    (watcher) => {
      watcher.loseStream();
      watcher.network.nowMs += 5_000;
    },
  ],
  [
    'the watcher was stalled while it checked the port',
    (watcher) => {
      const watch = watcher.watches.at(-1) as number;
      watcher.self.feed({ type: 'watchOpened', watch });
      watcher.self.feed({ type: 'watchEnded', watch, end: 'closed' });
      watcher.network.runFor(checkMs);
      watcher.network.nowMs += 5_000;
      watcher.self.feed({ type: 'portChecked', watch, port: 'refused' });
    },
  ],
])('there is no verdict if %s', (_, happen) => {
  const watcher = new Watcher();
  happen(watcher);

  watcher.runRefused(3_000);

  expect(watcher.isVictimFailed).toBe(false);
});

test('a silent port counts after an orderly close', () => {
  const watcher = new Watcher();
  watcher.loseStream({ port: 'silent' });

  watcher.runRefused(checkMs);

  expect(watcher.isVictimFailed).toBe(true);
});

describe.each<[string, WatchEnd, number, number, number]>([
  ['the stream was reset', 'reset', 0, 0, 2_000],
  ['the stream was slow to open', 'closed', 1_200, 0, 1_200],
  ['the stream took very long to open', 'closed', 9_000, 0, 2_000],
  ['the refusal was slow to arrive', 'closed', 0, 400, 800],
])('if %s', (_, end, openingMs, refusalMs, patienceMs) => {
  function almostOutOfPatience(): Watcher {
    const watcher = new Watcher({ second: 3 }, openingMs);
    const watch = watcher.watches.at(-1) as number;
    watcher.self.feed({ type: 'watchOpened', watch });
    watcher.self.feed({ type: 'watchEnded', watch, end });
    watcher.network.runFor(50 + refusalMs);
    watcher.self.feed({ type: 'portChecked', watch, port: 'refused' });
    watcher.runRefused(patienceMs - refusalMs - 20);
    return watcher;
  }

  test(`the verdict takes ${patienceMs} ms`, () => {
    const watcher = almostOutOfPatience();
    expect(watcher.isVictimFailed).toBe(false);

    watcher.runRefused(200);

    expect(watcher.isVictimFailed).toBe(true);
  });

  test('a late ack of the first ping prevents the verdict', () => {
    const watcher = almostOutOfPatience();

    watcher.ack('ping', 0);
    watcher.runRefused(3_000);

    expect(watcher.isVictimFailed).toBe(false);
  });
});

test('a long check does not rely on an old refusal', () => {
  const watcher = new Watcher();
  watcher.loseStream({ end: 'reset' });

  watcher.network.runFor(1_900);
  watcher.report();
  watcher.network.runFor(500);

  expect(watcher.isVictimFailed).toBe(false);
});

test.each([
  ['itself', 'self', 1],
  ['a stranger', 'nobody', 1],
  ['a Serf member', 'serf', 1],
  ['the victim', 'victim', 1],
  ['a watcher at its own address, if there are others', 'neighbor', 1],
  ['another incarnation', 'second', 2],
])('a watcher is not confirmed by a report from %s', (_, from, incarnation) => {
  const watcher = new Watcher({ second: 3, serf: 4, neighbor: 1 });
  watcher.loseStream();
  watcher.report(from, incarnation);

  watcher.network.runFor(checkMs);

  expect(watcher.isVictimFailed).toBe(false);
});

test('neither an old report nor an old finding counts', () => {
  const watcher = new Watcher();
  watcher.report();
  watcher.network.runFor(2_000);
  watcher.loseStream();
  watcher.network.runFor(checkMs + profiles.local.probeTimeoutMs);

  watcher.report();

  expect(watcher.isVictimFailed).toBe(false);
});

test('a stream is opened as soon as a member is found', () => {
  expect(new Watcher().watches).toHaveLength(1);
});

test('in a mass join, most streams wait for the gossip tick', () => {
  const names = Array.from({ length: 200 }, (_, index) => [`n${index}`, 3 + index]);

  const { self } = new Watcher(Object.fromEntries(names));

  expect(self.outputs.filter(({ type }) => type === 'watch').length).toBeLessThanOrEqual(8);
});

test.each<[string, (watcher: Watcher) => void]>([
  ['the port is open', (watcher) => watcher.loseStream({ port: 'open' })],
  [
    'a ping gets an ack',
    (watcher) => {
      watcher.loseStream();
      watcher.ack('ping');
    },
  ],
  [
    'the member announces a new incarnation',
    (watcher) => {
      watcher.loseStream();
      watcher.hear(aliveOf('victim', 2, { meta, incarnation: 2 }));
    },
  ],
])('a stream is opened again at once if %s', (_, happen) => {
  const watcher = new Watcher();

  happen(watcher);

  expect(watcher.watches).toHaveLength(2);
});

test('streams that keep ending are opened once per second, until one lasts', () => {
  const watcher = new Watcher();
  for (let count = 0; count < 20; count += 1) watcher.loseStream({ port: 'open' });
  expect(watcher.watches).toHaveLength(5);
  watcher.network.runFor(400);
  expect(watcher.watches).toHaveLength(6);

  watcher.self.feed({ type: 'watchOpened', watch: watcher.watches.at(-1) as number });
  watcher.network.runFor(1_000);
  watcher.loseStream({ port: 'open' });

  expect(watcher.watches).toHaveLength(7);
});

test('a stream is opened again, with a backoff while that fails', () => {
  const watcher = new Watcher();
  watcher.loseStream({ port: 'unknown' });
  watcher.network.runFor(1_100);
  expect(watcher.watches).toHaveLength(2);

  for (let second = 0; second < 60; second += 1) {
    watcher.loseStream({ isOpen: false });
    watcher.network.runFor(950);
  }

  expect(watcher.watches).toHaveLength(7);
});

test('the stream is closed when the member departs or no longer asks for it', () => {
  const watcher = new Watcher();
  const closed = () => watcher.self.outputs.filter(({ type }) => type === 'unwatch');

  watcher.hear({ type: 'dead', node: 'second', incarnation: 1, from: 'second' });
  expect(closed()).toHaveLength(1);
  const unwatched = withMarker(tags, { crashWatch: false });
  watcher.hear(aliveOf('victim', 2, { meta: unwatched, incarnation: 2 }));
  watcher.network.runFor(5_000);

  expect(closed()).toHaveLength(2);
  expect(watcher.watches).toHaveLength(1);
});
