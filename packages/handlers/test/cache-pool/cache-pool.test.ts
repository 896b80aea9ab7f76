import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestHandler, testMember } from '@tserf/agent/testing';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import cachePool from '../../src/cache-pool/index.js';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-cache-pool-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

const read = (name: string) => readFileSync(join(dir, name), 'utf8');
const tags = { role: 'cache' };

test('writes a twemproxy configuration and a JSON list, sorted by name', async () => {
  const handler = await TestHandler.start(cachePool, {
    options: {
      select: tags,
      port: 6379,
      redis: true,
      settings: { timeout: 400 },
      file: join(dir, 'nutcracker.yml'),
      json: join(dir, 'caches.json'),
      validate: 'test -s {}',
    },
  });

  await handler.join(
    testMember({ name: 'cache 2', address: '10.0.0.1', tags }),
    testMember({ name: 'cache-1', address: '10.0.0.2', tags }),
  );
  await vi.waitFor(() => expect(handler.log).toHaveLength(2), { timeout: 30_000 });

  expect(
    read('nutcracker.yml'),
  ).toBe(`# Written by tserf. This file is replaced when membership changes.
cache:
  listen: "127.0.0.1:22121"
  redis: true
  hash: "murmur"
  distribution: "ketama"
  timeout: 400
  servers:
    - "10.0.0.1:6379:1 cache%202"
    - "10.0.0.2:6379:1 cache-1"
`);
  expect(JSON.parse(read('caches.json'))).toEqual([
    { name: 'cache 2', host: '10.0.0.1', port: 6379, weight: 1 },
    { name: 'cache-1', host: '10.0.0.2', port: 6379, weight: 1 },
  ]);
  await handler.stop();
});

test('needs a file to write', async () => {
  const options = { select: tags, port: 6379 };

  await expect(TestHandler.start(cachePool, { options })).rejects.toThrow("needs 'file', 'json'");
});
