import { mkdtempSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '@tserf/client';
import { newToken } from '../../src/auth/access.js';
import type { Action } from '../../src/auth/permissions.js';
import { handlerConfig } from '../../src/handlers/handler-config.js';
import { startAgent } from '../../src/main/start-agent.js';
import { protocolSource } from '../plugins/inline-protocol.js';

const protocol = protocolSource('power', { requests: { status: 'read', order: 'plugin' } });
const plugin = `export default {
  name: 'power',
  privileged: true,
  protocol: ${protocol},
  setup: () => ({ requests: { status: () => 'done', order: () => 'done' } }),
};`;

export type GuardedAgent = Awaited<ReturnType<typeof startGuarded>>;

/**
 * Starts an agent with a privileged plugin. Setting `rpc_socket` disables the private socket, so
 * the tests' clients connect over TCP, as another user's clients would.
 */
export async function startGuarded() {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-access-'));
  writeFileSync(join(dir, 'power.mjs'), plugin);
  const socket = join(dir, 'rpc.sock');
  const agent = await startAgent({
    node: 'a',
    bind: { host: '127.0.0.1', port: 0 },
    rpcAddr: '127.0.0.1:0',
    rpcSocket: socket,
    handlers: [handlerConfig({ use: './power.mjs' }, dir)],
  });
  const first = agent.config;
  const connect = (authKey = '') =>
    Client.connect({ address: `127.0.0.1:${agent.rpcAddress.port}`, authKey });
  return {
    agent,
    dir,
    socket,
    connect,
    reset: () => agent.reload(first),
    async connectWith(...permissions: Action[]) {
      const { token, sha256 } = newToken();
      const tokens = [...agent.config.tokens, { name: 'ci', sha256, permissions }];
      await agent.reload({ ...agent.config, tokens });
      return connect(token);
    },
    async stop() {
      await agent.shutdown();
      await rm(dir, { recursive: true, maxRetries: 5 });
    },
  };
}
