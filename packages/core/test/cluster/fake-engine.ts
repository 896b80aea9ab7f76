import { afterEach, beforeEach, vi } from 'vitest';
import type {
  EngineCommand,
  EngineNotice,
  EngineResult,
  QueryNotice,
} from '../../src/engine/protocol.js';
import type { EngineHost, HostListener } from '../../src/engine/thread/host.js';
import type { IncomingEvent } from '../../src/serf/event.js';
import type { MemberEvent, MemberStatus, SerfMember } from '../../src/serf/member.js';

/*
 * Fake engines for tests. Vitest mocks apply per file, so each test file must mock the real
 * engine's module itself: `vi.mock('../../src/engine/thread/host.js', async () => (await
 * import('./fake-engine.js')).fakeHosts)`. This module must not import `Cluster`: that import would
 * deadlock, because `Cluster` loads the mocked module, which waits for this one.
 */

/** A fake engine that records commands and sends the notices that the test provides. */
export class FakeHost implements EngineHost {
  readonly sent: EngineCommand[] = [];
  readonly listener: HostListener;
  answers = true;
  stopped = false;

  constructor(listener: HostListener) {
    this.listener = listener;
  }

  send(commands: readonly EngineCommand[]): void {
    for (const command of commands) this.#execute(command);
  }

  #execute(command: EngineCommand): void {
    this.sent.push(command);
    if (!this.answers) return;
    if (command.type === 'start') this.notify(...startNotices);
    else if (command.type === 'join') this.done(command.request, joinFailed);
    else if ('request' in command) this.done(command.request, { type: 'ok' });
  }

  stop(): Promise<void> {
    this.stopped = true;
    return Promise.resolve();
  }

  notify(...notices: EngineNotice[]): void {
    this.listener.notices(notices);
  }

  done(request: number, result: EngineResult): void {
    this.notify({ type: 'done', request, result });
  }

  get last(): EngineCommand & { request: number } {
    const command = this.sent.at(-1);
    if (command === undefined || !('request' in command)) throw new Error('nothing was asked');
    return command;
  }
}

const joinFailed: EngineResult = { type: 'joined', contacted: 0, errors: ['failed to join x: y'] };

/** The engines started in this test, in order. */
export const hosts: FakeHost[] = [];

/** The notices that an engine sends on startup. */
export let startNotices: EngineNotice[] = [];

export function startWith(...notices: EngineNotice[]): void {
  startNotices = notices;
}

/** Resets the engines before each test in the calling file. New engines start successfully. */
export function useFakeEngines(): void {
  beforeEach(() => {
    hosts.length = 0;
    startWith({ type: 'started', local: member('me'), bind: { host: '127.0.0.1', port: 7 } });
  });
  afterEach(() => {
    for (const host of hosts) host.answers = true;
    vi.useRealTimers();
  });
}

const make = (listener: HostListener): FakeHost => {
  const host = new FakeHost(listener);
  hosts.push(host);
  return host;
};

/** Replaces the module that starts engines. */
export const fakeHosts = { workerHost: make, inlineHost: make };

export function member(name: string, status: MemberStatus = 'alive'): SerfMember {
  const versions = {
    protocolMin: 1,
    protocolMax: 5,
    protocolCurrent: 2,
    delegateMin: 2,
    delegateMax: 5,
    delegateCurrent: 5,
  };
  return { name, address: '10.0.0.1', port: 1, tags: {}, status, versions };
}

export const joined = (name: string): MemberEvent => ({
  type: 'member-join',
  members: [member(name)],
});
export const eventNotice = (
  event: Extract<EngineNotice, { type: 'event' }>['event'],
): EngineNotice => ({
  type: 'event',
  event,
});
export const bytes = (text: string) => new TextEncoder().encode(text);
export const deployed: IncomingEvent = {
  type: 'user',
  ltime: 4,
  name: 'deploy',
  payload: bytes('v1'),
  coalesce: false,
};
export const asked = (name: string, query = 9): QueryNotice => ({
  type: 'query',
  query,
  ltime: 5,
  id: 77,
  name,
  payload: bytes('?'),
  from: 'a',
  deadline: 1_700_000_000_000,
});

export const turn = () => new Promise((resolve) => setImmediate(resolve));
