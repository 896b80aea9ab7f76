// @module-tag ci
import { readdirSync } from 'node:fs';
import type * as fs from 'node:fs/promises';
import { beforeEach, expect, test, vi } from 'vitest';
import { FileDraft } from '../../src/config-push/draft.js';
import { openStore, specFor, step, testNode } from './test-node.js';

await openStore();

// These tests sync hundreds of files, which is slow while other suites use the disk.
vi.setConfig({ testTimeout: 240_000 });

/** `failsAt` is the number of the write that fails. In a crash, all later writes fail too. */
const disk = vi.hoisted(() => ({ writes: 0, failsAt: Number.POSITIVE_INFINITY, isCrash: true }));

vi.mock('node:fs/promises', async (original) => {
  const actual = await original<typeof fs>();
  function write<Args extends unknown[], Result>(run: (...args: Args) => Promise<Result>) {
    return async (...args: Args) => {
      disk.writes += 1;
      if (disk.isCrash ? disk.writes >= disk.failsAt : disk.writes === disk.failsAt)
        throw new Error('injected failure');
      return run(...args);
    };
  }
  // Stub out syncing, which has no effect that a test could observe and would dominate the run
  // time.
  const open = async (...args: Parameters<typeof fs.open>) =>
    Object.assign(await actual.open(...args), { sync: async () => {} });
  return {
    ...actual,
    open: (...args: Parameters<typeof fs.open>) => (args[1] === 'r' ? open : write(open))(...args),
    writeFile: write((path: string, content: Buffer) => actual.writeFile(path, content)),
    mkdir: write(actual.mkdir),
    rename: write(actual.rename),
    rm: write(actual.rm),
    rmdir: write(actual.rmdir),
  };
});

// Stub out external commands, which only copy file attributes, and assume that the disk always
// responds.
vi.mock('@tserf/agent/plugin', async (original) => ({
  ...(await original<object>()),
  runCommand: async () => '',
}));
vi.mock('@tserf/agent/experimental', async (original) => ({
  ...(await original<object>()),
  syncDir: async () => {},
  withDiskTimeout: async (_path: string, read?: () => Promise<unknown>) => read?.(),
}));

const oldFiles = { foreign: 'x', 'old/removed': '1' };
const newFiles = { foreign: '2', 'new/added': '2' };
const first = specFor('/etc/', { 'old/removed': '1' });
const second = specFor('/etc/', newFiles);
const resuming = { ...step, isResuming: true };

type Node = Awaited<ReturnType<typeof testNode>>;

beforeEach(() => {
  disk.isCrash = true;
});

async function nodeWithFirst(): Promise<Node> {
  const node = await testNode([{ path: '/etc/**' }], { foreign: 'x' });
  await node.open(first).activate(first, step);
  return node;
}

/**
 * Runs `action` and makes its nth write fail. Resolves to false if it performs fewer writes than
 * that.
 */
async function interrupt(node: Node, number: number, action: () => Promise<void>) {
  disk.failsAt = disk.writes + number;
  await action().catch((error) => expect(`${error}`).toContain('injected failure'));
  const hasFailed = disk.writes >= disk.failsAt;
  disk.failsAt = Number.POSITIVE_INFINITY;
  if (disk.isCrash) await node.restart();
  return hasFailed;
}

async function expectState(node: Node, spec: typeof first, when: string): Promise<void> {
  expect(node.files(), when).toEqual(spec === first ? oldFiles : newFiles);
  expect(await node.open(spec).difference?.(spec), when).toBeUndefined();
}

test('after a crash at any write, a change is completed, and can still be undone', async () => {
  const node = await nodeWithFirst();
  let number = 1;

  for (
    ;
    await interrupt(node, number, () => node.open(second).activate(second, step));
    number += 1
  ) {
    await node.open(second).activate(second, resuming);
    await expectState(node, second, `resumed after write ${number}`);
    await node.undo(second, first);
    await expectState(node, first, `undone after write ${number}`);
    expect(readdirSync(node.etc), `write ${number}`).not.toContain('new');
  }

  expect(number).toBeGreaterThan(20);
});

test.for([
  ['a crash', true],
  ['an error', false],
] as const)('after %s at any write, a change is undone', async ([, isCrash]) => {
  const node = await nodeWithFirst();
  const mixes = new Set<string>();
  disk.isCrash = isCrash;

  for (
    let at = 1;
    await interrupt(node, at, () => node.open(second).activate(second, step));
    at += 1
  ) {
    mixes.add(JSON.stringify(node.files()));
    await node.undo(second, first);
    await expectState(node, first, `write ${at}`);
    expect(readdirSync(node.etc), `write ${at}`).not.toContain('new');
  }

  expect(mixes.size).toBeGreaterThan(3);
});

test('after a crash at any write, an undo is completed', async () => {
  const node = await nodeWithFirst();
  let number = 0;

  for (let hasFailed = true; hasFailed;) {
    number += 1;
    await node.open(second).activate(second, step);
    hasFailed = await interrupt(node, number, () => node.undo(second, first));
    await node.undo(second, first);
    await expectState(node, first, `write ${number}`);
  }

  expect(number).toBeGreaterThan(15);
});

test('a push leaves no trace of an earlier, interrupted one', async () => {
  const { replaceTarget } = FileDraft.prototype;
  const node = await nodeWithFirst();
  vi.spyOn(FileDraft.prototype, 'replaceTarget').mockImplementation(async function (
    this: FileDraft,
  ) {
    if (this.path.endsWith('added')) throw new Error('no space left');
    await replaceTarget.call(this);
  });
  await expect(node.push(second).finally(vi.restoreAllMocks)).rejects.toThrow('no space left');
  expect(node.files()).toMatchObject({ foreign: '2' });
  expect(await node.open(second).difference?.(second)).toContain('did not complete');

  await node.push(specFor('/etc/', { changed: '3' }));

  expect(node.files()).toEqual({ changed: '3', foreign: 'x' });
});
