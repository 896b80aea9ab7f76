import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { SerfMember } from '@tserf/core';
import { RunningQuery } from '@tserf/core/internal';
import { handlerConfig } from '../../src/handlers/handler-config.js';
import { Handlers } from '../../src/handlers/handlers.js';
import { testMember } from '../../src/testing/index.js';
import { TestPeers } from '../../src/testing/test-peers.js';
import { testStatus } from '../../src/testing/test-status.js';
import { idleServices } from '../health/idle-services.js';
import { eventually } from '../running.js';
import { supervise } from '../system/strict-supervise.js';

/** The handlers of node `web-1` in a simulated cluster. */
export class FakeCluster {
  readonly dir = mkdtempSync(join(tmpdir(), 'tserf-plugins-'));
  readonly log: string[] = [];
  /** The events and tags that plugins have sent. */
  readonly sent: unknown[][] = [];
  members: readonly SerfMember[] = [testMember({ name: 'web-1', tags: { role: 'web' } })];
  readonly host: ConstructorParameters<typeof Handlers>[0] = {
    supervise,
    warnUnreadable() {},
    localNode: () => this.#self(),
    rpc: () => ({ host: '127.0.0.1', port: 7373, authKey: '' }),
    self: () => this.#self(),
    services: idleServices(),
    members: () => this.members,
    ...testStatus(() => this.members),
    peers: new TestPeers({ node: 'web-1', members: () => this.members }),
    event: async (name, payload) => void this.sent.push([name, payload]),
    setTag: async (_, ...tag) => void this.sent.push(tag),
    query: async (name) => {
      const query = new RunningQuery(name, () => {});
      query.add({ type: 'ack', from: 'db-1' });
      query.done(true);
      return query;
    },
    dir: (handler) => join(this.dir, 'data', handler),
    log: (level, text) => void this.log.push(`${level} ${text}`),
  };
  readonly handlers = new Handlers(this.host);

  /** Writes a plugin module with these members, and configures an entry that uses it. */
  configure(file: string, members: string, entry: object = {}): Promise<void> {
    writeFileSync(join(this.dir, file), `export default { name: 'probe', ${members} };`);
    return this.use(file, entry);
  }

  use(file: string, entry: object = {}): Promise<void> {
    return this.handlers.configure({
      eventHandlers: [],
      eventHandlerTimeoutMs: undefined,
      handlers: [handlerConfig({ use: `./${file}`, ...entry }, this.dir)],
    });
  }

  async logged(line: string): Promise<void> {
    await eventually(
      () => this.log.includes(line),
      () => `${line} in:\n${this.log.join('\n')}`,
    );
  }

  async end(): Promise<void> {
    await this.handlers.stop();
    rmSync(this.dir, { recursive: true });
  }

  #self(): SerfMember {
    return this.members[0] as SerfMember;
  }
}
