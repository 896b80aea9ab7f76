import { testMember } from '@tserf/agent/testing';
import type { MemberStatus, SerfMember } from '@tserf/core';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { options } from '../../src/config-push/options.js';
import { TemplateMembers } from '../../src/config-push/template-members.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function start(refresh = () => {}) {
  let members: SerfMember[] = [];
  const context = { members: () => members, options: options.parse({}) };
  const templates = new TemplateMembers(context, refresh);
  return {
    templates,
    /**
     * Sets the members, as in `{ 'web-1': 'alive' }`. A member's role is its name without the
     * number.
     */
    set(statuses: Record<string, MemberStatus>) {
      members = Object.entries(statuses).map(([name, status]) =>
        testMember({ name, status, tags: { role: name.slice(0, -2), id: name } }),
      );
    },
    names: () =>
      templates
        .current()
        .map(({ name }) => name)
        .sort(),
  };
}

test('a member that fails alone is removed, but members of one role that fail together are kept', () => {
  const { set, names } = start();
  const lbs: Record<string, MemberStatus> = { 'lb-1': 'alive', 'lb-2': 'alive', 'lb-3': 'alive' };
  set({ ...lbs, 'lb-4': 'alive', 'web-1': 'alive', 'web-2': 'alive' });
  expect(names()).toHaveLength(6);

  set({ ...lbs, 'lb-4': 'failed', 'web-1': 'alive', 'web-2': 'alive' });
  expect(names()).toEqual(['lb-1', 'lb-2', 'lb-3', 'web-1', 'web-2']);
  set({ ...lbs, 'lb-4': 'failed', 'web-1': 'failed', 'web-2': 'failed' });
  expect(names()).toEqual(['lb-1', 'lb-2', 'lb-3', 'web-1', 'web-2']);

  set({ ...lbs, 'lb-4': 'failed', 'web-1': 'left', 'web-2': 'alive' });
  expect(names()).toEqual(['lb-1', 'lb-2', 'lb-3', 'web-2']);
});

test('waits up to ten seconds for another member after startup', async () => {
  const { templates, set } = start();
  set({ 'lb-1': 'alive' });
  const ready = vi.fn();
  const { signal } = new AbortController();
  void templates.ready(signal).then(ready);

  await vi.advanceTimersByTimeAsync(9_000);
  expect(ready).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1_100);
  expect(ready).toHaveBeenCalled();
});

test('re-renders templates when membership settles, or after prolonged churn', async () => {
  const refresh = vi.fn();
  const { templates, set } = start(refresh);
  /** Changes the members once a second. */
  const change = async (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) {
      templates.changed();
      await vi.advanceTimersByTimeAsync(1_000);
    }
  };
  await change(60);
  expect(refresh, 'this node is alone').not.toHaveBeenCalled();

  set({ 'lb-1': 'alive', 'web-1': 'alive' });
  await change(1);
  await vi.advanceTimersByTimeAsync(8_000);
  expect(refresh, 'others may still appear').not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(2_000);
  expect(refresh).toHaveBeenCalledTimes(1);

  await change(5);
  expect(refresh).toHaveBeenCalledTimes(1);
  await vi.advanceTimersByTimeAsync(2_000);
  expect(refresh).toHaveBeenCalledTimes(2);
  await change(22);
  expect(refresh).toHaveBeenCalledTimes(3);
  templates.stop();
});

test('a drain does not wait for the quiet period', async () => {
  const refresh = vi.fn();
  let members = [testMember({ name: 'lb-1' }), testMember({ name: 'web-1' })];
  const context = { members: () => members, options: options.parse({}) };
  const templates = new TemplateMembers(context, refresh);
  await vi.advanceTimersByTimeAsync(60_000);
  refresh.mockClear();

  members = [testMember({ name: 'lb-1' }), testMember({ name: 'web-1', tags: { drain: 'shop' } })];
  templates.changed();
  templates.changed();
  await vi.advanceTimersByTimeAsync(1);

  expect(refresh).toHaveBeenCalledTimes(1);
});
