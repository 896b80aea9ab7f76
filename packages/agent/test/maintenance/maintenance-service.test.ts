import { expect, onTestFinished, test, vi } from 'vitest';
import { NodeServices } from '../../src/health/node-services.js';
import { parseNodeCommand } from '../../src/maintenance/command.js';
import { MaintenanceService } from '../../src/maintenance/maintenance-service.js';
import { RecordStore } from '../../src/maintenance/record-store.js';
import type { Agent } from '../../src/node/agent.js';
import { supervise } from '../system/strict-supervise.js';
import { command, hour } from './virtual-cluster.js';

test('maintenance that expires while the agent starts does not leave it drained', async () => {
  const file = { path: 'records', value: undefined, write: async () => {} };
  const store = new RecordStore('web-1', file);
  const expired = parseNodeCommand(command('start', 'web-1', { atMs: Date.now() - hour }));
  if (expired !== undefined) store.put({ command: expired, by: 'ada' });
  const tags: Record<string, string | undefined> = { drain: 'true' };
  const leaving = new AbortController();
  onTestFinished(() => leaving.abort());
  const agent = {
    supervise,
    config: { node: 'web-1' },
    bindAddress: { host: '127.0.0.1' },
    local: { tags: {} },
    leaving: leaving.signal,
    log() {},
    subscribe() {},
    async setPluginTag(_: object, name: string, value: string | undefined) {
      tags[name] = value;
    },
  };
  const services = new NodeServices({ setTag: vi.fn(), flushTags: vi.fn(), log: vi.fn() });

  await new MaintenanceService(agent as unknown as Agent, {
    retirePlugins: async () => ({ notes: [], problems: [] }),
    store,
    services,
    operators: () => undefined,
    inventory: async () => [],
    knownNodes: async () => [],
  }).target();

  expect(tags['drain']).toBeUndefined();
});
