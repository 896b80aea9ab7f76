import { expect, test } from 'vitest';
import type { SerfOptions } from '../../src/serf/options.js';
import { Network } from './nodes-under-test.js';

function pair() {
  const network = new Network();
  const [alpha, beta] = network.cluster('alpha', 'beta');
  if (alpha === undefined || beta === undefined) throw new Error('no cluster');
  const tagsAfter = (ms: number) => {
    network.runFor(ms);
    return { ...beta.node.member('alpha')?.tags };
  };
  return { alpha, beta, tagsAfter };
}

test('a node is unfit while its thread is blocked, and for 30 s afterward', () => {
  const { alpha, beta, tagsAfter } = pair();

  alpha.feed({ type: 'threadChanged', state: 'blocked' });
  expect(tagsAfter(1_000)).toEqual({ unfit: 'blocked' });
  alpha.feed({ type: 'threadChanged', state: 'hung' });
  expect(tagsAfter(60_000)).toEqual({ unfit: 'hung' });
  expect(beta.node.member('alpha')?.status).toBe('alive');
  alpha.feed({ type: 'threadChanged', state: 'running' });
  expect(tagsAfter(29_000)).toEqual({ unfit: 'blocked' });
  expect(tagsAfter(2_000)).toEqual({});
  expect(
    alpha.outputs.filter((each) => each.type === 'report' && each.code === 'fitness'),
  ).toMatchObject([{ cause: 'blocked' }, { cause: undefined }]);
});

test('a node that has released its keys goes on saying so while it is blocked', () => {
  const { alpha, tagsAfter } = pair();

  alpha.feed({ type: 'updateTags', request: 1, changes: { set: { unfit: 'released' } } });
  alpha.feed({ type: 'threadChanged', state: 'blocked' });

  expect(tagsAfter(1_000)).toEqual({ unfit: 'released' });
});

test('a node is unfit while it has no file descriptors, and for 30 s afterward', () => {
  const { alpha, tagsAfter } = pair();

  alpha.feed({ type: 'descriptorsChanged', areExhausted: true });
  expect(tagsAfter(60_000)).toEqual({ unfit: 'starved' });
  alpha.feed({ type: 'descriptorsChanged', areExhausted: false });
  expect(tagsAfter(29_000)).toEqual({ unfit: 'starved' });
  expect(tagsAfter(2_000)).toEqual({});
});

test('a thread that blocks again starts the wait anew', () => {
  const { alpha, tagsAfter } = pair();
  const block = () => {
    alpha.feed({ type: 'threadChanged', state: 'blocked' });
    alpha.feed({ type: 'threadChanged', state: 'running' });
  };

  block();
  tagsAfter(20_000);
  block();

  expect(tagsAfter(29_000)).toEqual({ unfit: 'blocked' });
  expect(tagsAfter(2_000)).toEqual({});
});

test("the application's changes neither remove the tag nor make it last", () => {
  const { alpha, tagsAfter } = pair();
  alpha.feed({ type: 'threadChanged', state: 'blocked' });
  alpha.feed({ type: 'threadChanged', state: 'running' });

  alpha.feed({ type: 'updateTags', request: 1, changes: { set: { a: '1' }, delete: ['unfit'] } });

  expect(tagsAfter(3_000)).toEqual({ a: '1', unfit: 'blocked' });
  expect(alpha.result(1)).toBe('ok');
  expect(tagsAfter(30_000)).toEqual({ a: '1' });
});

test('an application that copies its tags does not stay unfit', () => {
  const { alpha, tagsAfter } = pair();
  alpha.feed({ type: 'threadChanged', state: 'blocked' });
  alpha.feed({ type: 'threadChanged', state: 'running' });

  const set = { ...alpha.node.local.tags, a: '1' };
  alpha.feed({ type: 'updateTags', request: 1, changes: { set } });

  expect(tagsAfter(33_000)).toEqual({ a: '1' });
});

test.each<[string, Partial<SerfOptions>]>([
  ['whose tags are full', { tags: { role: 'x'.repeat(495) } }],
  ['whose protocol has only a role', { tags: { role: 'web' }, protocol: 2 }],
])('a node %s keeps its tags, and reports that it cannot say so', (_, options) => {
  const { node, ...under } = new Network().start('alpha', options);

  const outputs = node.handle({ type: 'threadChanged', state: 'blocked' }, 0);

  expect({ ...node.local.tags }).toEqual(options.tags);
  expect(node.isTserf('alpha', under.endpoint)).toBe(options.protocol === undefined);
  expect(outputs).toEqual([
    { type: 'report', code: 'fitness', cause: 'blocked', isAnnounced: false },
  ]);
});
