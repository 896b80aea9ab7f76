import { recordIo } from '@tserf/command/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openRolloutView } from '../../src/commands/progress-text.js';
import type { NodeState, Progress } from '../../src/protocol/progress.js';

test('without a terminal, prints one line per phase, and its percentage every ten seconds', () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const { io, stdout } = recordIo();
  const show = openRolloutView(io);
  const polls: readonly [NodeState, string?][] = [
    ['queued'],
    ['preparing', 'fetching 1 %'],
    ['preparing', 'fetching 40 %'],
    ['preparing', 'fetching 90 %'],
    ['waiting'],
    ['applying'],
    ['applying', 'draining'],
    ['applying', "running 'after'"],
    ['applying', "running 'after'"],
    ['applying', "running 'after'"],
    ['done'],
  ];

  for (const [state, phase] of polls) {
    const nodes = [{ name: 'web-1', state, phase }];
    show({ resource: 'shop', version: '1.2', action: 'update', nodes } as Progress, undefined);
    vi.advanceTimersByTime(5_000);
  }

  expect(stdout()).toBe(`shop 1.2: 1 node
  web-1: fetching 1 %
  web-1: fetching 90 %
  web-1: draining
  web-1: running 'after'
  web-1: done
`);
});

test.each([
  [false, '  web-1: reused\n  web-2: reused\n  web-3: built\n'],
  [true, '2 nodes: reused\nweb-3: built\n'],
])('shows the remarks of the nodes once (terminal: %s)', (isTTY, lines) => {
  const { io, stdout } = recordIo();
  const show = openRolloutView({ ...io, stdout: { ...io.stdout, isTTY } });
  const nodes = ['reused', 'reused', 'built'].map((remark, index) => ({
    name: `web-${index + 1}`,
    state: 'waiting',
    remark,
  }));
  const progress = { resource: 'shop', version: '1.2', action: 'update', nodes } as Progress;

  show(progress, undefined);
  show(progress, undefined);

  expect(stdout().split(lines)).toHaveLength(2);
});

test('a terminal shows all of a long remark once the rollout has ended', () => {
  const { io, stdout } = recordIo();
  const show = openRolloutView({ ...io, stdout: { ...io.stdout, isTTY: true } });
  const remark = `kept it as ${'/long'.repeat(50)}`;
  const nodes = [{ name: 'web-1', state: 'done', remark }];
  const progress = { resource: 'shop', version: '1.2', action: 'update', nodes } as Progress;

  show(progress, undefined);
  expect(stdout()).not.toContain(remark);
  show({ ...progress, end: { result: 'succeeded', atMs: 1 } }, undefined);

  expect(stdout()).toContain(remark);
});
