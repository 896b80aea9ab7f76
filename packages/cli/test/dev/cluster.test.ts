import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { startInProcess } from '../../src/dev/cluster.js';

test('an agent reloads its plugin when the file changes, and when it restarts', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-dev-'));
  const file = join(dir, 'greeter.mjs');
  const write = (version: string) =>
    writeFileSync(
      file,
      `export default { name: 'x', setup: ({ log }) => (log.info('${version}'), { onUser() {} }) }`,
    );
  const log: string[] = [];
  const logged = (text: string) =>
    vi.waitFor(() => expect(log.join('\n')).toContain(text), { timeout: 30_000 });
  write('one');
  const ports = { gossipPort: 0, rpcPort: 0 };
  const spec = { name: 'dev-1', ...ports, tags: {}, profile: 'local', join: [] } as const;
  const onLog = (text: string) => {
    log.push(text);
    // The first change happens while the agent is still starting.
    if (text === 'greeter: one') writeFileSync(file, 'nothing();');
  };
  const start = () => startInProcess({ use: file })(spec, { onEvent() {}, onLog });
  let agent = await start();
  try {
    await logged(`cannot load '${file}': nothing is not defined (line 1)`);
    write('two');
    await logged('greeter: two');

    await agent.shutdown();
    log.length = 0;
    agent = await start();
    await logged('greeter: two');
  } finally {
    await agent.shutdown();
    rmSync(dir, { recursive: true });
  }
});

test('a plugin gets its options, and an invalid one is reported with the flag that sets it', async () => {
  const spec = {
    name: 'dev-1',
    gossipPort: 0,
    rpcPort: 0,
    tags: {},
    profile: 'local',
    join: [],
  } as const;
  const start = startInProcess({ use: '@tserf/handlers/uptime', options: { cheks: {} } });

  await expect(start(spec, { onEvent() {}, onLog() {} })).rejects.toThrow(
    /invalid options for @tserf\/handlers\/uptime \(set them with -with\): .*cheks/,
  );
});
