import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { LogLevel, Tags } from '@tserf/core';
import { afterAll, afterEach, beforeAll } from 'vitest';
import { handlerConfig } from '../../src/handlers/handler-config.js';
import { handlerSchema } from '../../src/handlers/handler-schema.js';
import { Handlers } from '../../src/handlers/handlers.js';
import type { HandlersConfig } from '../../src/handlers/settings.js';
import { TestPeers } from '../../src/testing/test-peers.js';
import { testStatus } from '../../src/testing/test-status.js';
import { incomingQuery } from '../events.js';
import { idleServices } from '../health/idle-services.js';
import { member } from '../rpc/fake-host.js';
import { eventually } from '../running.js';
import { supervise } from '../system/strict-supervise.js';

export let dir: string;
const started: Started[] = [];

/** Each test file must call this, because files share a worker, which loads this module only once. */
export function cleanUpHandlers(): void {
  beforeAll(() => {
    dir = mkdtempSync(join(tmpdir(), 'tserf-handlers-'));
  });
  afterAll(() => rmSync(dir, { recursive: true }));
  afterEach(async () => {
    await Promise.all(started.splice(0).map(({ handlers }) => handlers.stop()));
  });
}

type Settings = Omit<Partial<HandlersConfig>, 'handlers'> & {
  readonly handlers?: readonly unknown[];
};

/** An agent's handlers, and a record of what they did. */
export class Started {
  readonly log: string[] = [];
  /**
   * Log lines about slow scripts, kept separate because any script can be slow on a busy machine.
   */
  readonly slow: string[] = [];
  readonly handlers: Handlers;
  tags: Tags = { role: 'web' };
  /** Responses to queries. */
  readonly answers: string[] = [];
  readonly #file = join(dir, `written-${Math.random()}`);

  constructor() {
    this.handlers = new Handlers({
      supervise,
      warnUnreadable() {},
      localNode: () => ({ name: 'nodeA', tags: this.tags }),
      rpc: () => ({ host: '0.0.0.0', port: 7373, authKey: 'secret' }),
      log: (level: LogLevel, text: string) =>
        (text.includes(' slow, ') ? this.slow : this.log).push(`[${level}] ${text}`),
      self: () => member('nodeA'),
      services: idleServices(),
      ...testStatus(() => []),
      members: () => [],
      peers: new TestPeers({ node: 'nodeA', members: () => [] }),
      event: async () => {},
      dir: () => '',
      setTag: async () => {},
      query: () => Promise.reject(new Error('no cluster here')),
    });
  }

  ask(name: string): void {
    const respond = async (answer?: Uint8Array | string) =>
      void this.answers.push(String(Buffer.from(answer ?? '')));
    this.handlers.take(incomingQuery(name, { respond }));
  }

  /** Returns a command that appends a word to the file that `said` reads. */
  say(word: string): string {
    return `echo ${word} >>${this.#file}`;
  }

  get said(): string[] {
    return existsSync(this.#file) ? readFileSync(this.#file, 'utf8').split('\n').slice(0, -1) : [];
  }

  async saying(...words: string[]): Promise<void> {
    await eventually(
      () => this.said.join(' ') === words.join(' '),
      () => `${words} in ${this.said}\n${this.log.join('\n')}`,
    );
  }

  async logging(line: string): Promise<void> {
    await eventually(
      () => this.log.includes(line),
      () => `${line} in:\n${this.log.join('\n')}`,
    );
  }
}

export async function start(configure: (started: Started) => Settings): Promise<Started> {
  const one = new Started();
  started.push(one);
  await one.handlers.configure(config(configure(one)));
  return one;
}

/** Returns a command that waits for a file to exist. */
export const until = (file: string) => `until [ -e ${file} ]; do sleep 0.1; done`;

export function config({ eventHandlers = [], eventHandlerTimeoutMs, handlers = [] }: Settings) {
  return {
    eventHandlers,
    eventHandlerTimeoutMs,
    handlers: handlers.map((entry) => handlerConfig(handlerSchema.parse(entry))),
  };
}
