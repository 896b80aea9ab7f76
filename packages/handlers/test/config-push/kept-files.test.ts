import { chmodSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { original } from '../../src/config-push/file-content.js';
import { testSpec } from '../shared/rollouts.js';
import { openStore, specFor, step, testNode } from './test-node.js';

beforeAll(openStore);

const rules = [{ path: '/etc/**', reload: 'echo reload >> $LOG' }];
const version = (text: string, given = {}) => specFor('/etc/a', { a: text }, given);
const originalOf = (resource = '/etc/a') => testSpec({ resource, ...original });
const modeOf = (...path: string[]) => (statSync(join(...path)).mode & 0o777).toString(8);

test('the original outlasts any number of pushes, and comes back with its mode', async () => {
  const node = await testNode(rules, { a: 'mine' });
  chmodSync(join(node.etc, 'a'), 0o640);
  for (const text of ['mine', '1', '2']) await node.push(version(text, { mode: '644' }));
  expect(node.copies()).toEqual({ 'a/original.1': 'mine' });
  expect(modeOf(node.dir, 'kept')).toBe('700');
  expect(modeOf(node.dir, 'kept', node.etc, 'a/original.1')).toBe('600');

  await node.push(originalOf());

  expect([node.files(), modeOf(node.etc, 'a')]).toEqual([{ a: 'mine' }, '640']);
  expect(node.log()).toHaveLength(4);
});

test('restoring a directory removes what was created, and can be undone', async () => {
  const node = await testNode(rules, { a: 'mine', other: 'other' });
  const pushed = specFor('/etc/', { a: '1', 'new/b': '1' });
  await node.push(pushed);

  await node.push(originalOf('/etc/'));
  expect(node.files()).toEqual({ a: 'mine', other: 'other' });

  await node.undo(originalOf('/etc/'), pushed);
  expect(node.files()).toEqual({ a: '1', 'new/b': '1', other: 'other' });
  expect(node.copies()).toEqual({ 'a/original.1': 'mine' });
});

test('a node that was never pushed to neither changes nor reloads anything', async () => {
  const node = await testNode(rules, { a: 'mine' });

  await node.push(originalOf());

  expect([node.files(), node.log()]).toEqual([{ a: 'mine' }, []]);
});

test('a copy that the operator has removed stays removed, and the rollback is refused', async () => {
  const node = await testNode(rules, { a: 'mine' });
  await node.push(version('1'));
  rmSync(join(node.dir, 'kept'), { recursive: true });
  await node.push(version('2'));

  await expect(node.push(originalOf())).rejects.toThrow('has no copy of the original /etc/a');
  expect(node.files()).toEqual({ a: '2' });
});

test('a pushed file that was forgotten does not take the place of the original', async () => {
  const node = await testNode(rules, { a: 'mine' });
  await node.push(version('1'));
  await node.open(version('1'), { isForgotten: true }).prune([]);
  await node.push(specFor('/etc/', { a: '2' }));

  await node.push(originalOf('/etc/'));

  expect(node.files()).toEqual({ a: 'mine' });
});

test('the last ten edits that were overwritten are kept', async () => {
  const node = await testNode(rules, { a: 'mine' });
  await node.push(version('0'));
  for (let count = 1; count <= 12; count += 1) {
    writeFileSync(join(node.etc, 'a'), `edit ${count}`);
    await node.push(version(`${count}`, { overwrites: true }));
  }

  const edits = Array.from({ length: 10 }, (_, at) => [`a/edit.${at + 3}`, `edit ${at + 3}`]);
  expect(node.copies()).toEqual({ 'a/original.1': 'mine', ...Object.fromEntries(edits) });
});

test('an edit made during a rollout is kept when that is undone', async () => {
  const node = await testNode(rules);
  await node.push(version('1'));
  writeFileSync(join(node.etc, 'a'), 'edited');
  const remarks: string[] = [];

  await node
    .open(version('1'))
    .restore(undefined, { ...step, remark: (text) => remarks.push(text) });

  expect([node.files(), node.copies()]).toEqual([{}, { 'a/edit.1': 'edited' }]);
  expect(remarks).toEqual([expect.stringMatching(/^kept a copy .*a\/edit\.1$/)]);
});

test("an original that only an earlier version's backup has is kept before the next push", async () => {
  const node = await testNode(rules, { a: 'mine' });
  await node.push(version('1'));
  rmSync(join(node.dir, 'kept'), { recursive: true });
  const managed = join(node.dir, 'managed');
  const state = join(managed, readdirSync(managed).find((name) => name.endsWith('.json')) ?? '');
  const withoutWritten = (key: string, value: unknown) => (key === 'written' ? undefined : value);
  writeFileSync(state, JSON.stringify(JSON.parse(readFileSync(state, 'utf8')), withoutWritten));
  await node.restart();

  await node.push(version('2'));
  await node.push(originalOf());

  expect(node.files()).toEqual({ a: 'mine' });
});
