import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startSearch } from '../../../src/discovery/providers/search.js';
import type { Agent } from '../../../src/main/services.js';
import { eventually } from '../../running.js';
import { supervise } from '../../system/strict-supervise.js';

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-search-'));
});
afterAll(() => rmSync(dir, { recursive: true }));

test('an agent joins machines that appear later, once each, and continues after a failure', async () => {
  // This provider reads the addresses from a file, which is missing at first.
  const file = join(dir, 'provider.mjs');
  const list = join(dir, 'machines.json');
  writeFileSync(
    file,
    `import { readFile } from 'node:fs/promises';
    export default { resolve: async ({ list }) => JSON.parse(await readFile(list, 'utf8')) };`,
  );
  const self = { host: '10.0.0.1', port: 7_946 };
  const members = [{ status: 'alive', address: self.host, port: self.port }];
  const joined: string[] = [];
  const logged: string[] = [];
  const leaving = new AbortController();
  const agent = {
    config: {
      startJoin: [],
      retryJoin: ['10.0.0.9', `provider=${file} list=${list}`],
      reconnectIntervalMs: 5,
      replayOnJoin: false,
    },
    leaving: leaving.signal,
    supervise,
    bindAddress: self,
    local: members[0],
    members: () => members,
    log: (level: string, text: string) => logged.push(`${level} ${text}`),
    join: async (addresses: readonly string[]) => {
      for (const address of addresses) {
        const [host = '', port] = address.split(':');
        members.push({ status: 'alive', address: host, port: Number(port) });
      }
      return joined.push(...addresses);
    },
  };

  startSearch(agent as unknown as Agent);
  await eventually(() => logged.some((line) => /^WARN agent\.search: .*ENOENT/.test(line)));
  writeFileSync(list, '["10.0.0.1", "10.0.0.2"]');
  await eventually(() => joined.length === 1);
  writeFileSync(list, '["10.0.0.1", "10.0.0.2", "10.0.0.3:7000"]');
  await eventually(() => joined.length === 2);
  leaving.abort();

  expect(joined).toEqual(['10.0.0.2:7946', '10.0.0.3:7000']);
  expect(logged.filter((line) => line.includes('ENOENT'))).toHaveLength(1);
});
