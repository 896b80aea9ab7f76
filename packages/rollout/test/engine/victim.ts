import type { AuditEntry, Operators, SigningPolicy } from '@tserf/signing';
import { Engine } from '../../src/engine/engine.js';
import type { RolloutHost } from '../../src/host/host.js';
import type { ManagedResource } from '../../src/host/managed-resource.js';
import type { Message, StepName } from '../../src/protocol/messages.js';
import { jsonOf } from '../../src/protocol/spec.js';

export const plan = { canary: 0, batch: '1', maxFailures: 0 };

/** A spec whose version is its number. The signature is only a word: the tests of the agent check real ones. */
export function signed(number: number, fields: object = {}): string {
  const about = {
    id: `id-${number}`,
    number,
    atMs: number,
    resource: 'shop',
    version: `${number}`,
  };
  return `${JSON.stringify({ ...about, to: {}, by: 'ada', content: {}, plan, ...fields })}\nada`;
}

/** Takes each spec of `signed`, once. */
export function fakeOperators(audit: AuditEntry[], used = new Set<string>()): Operators {
  const operators: Pick<Operators, keyof Operators> = {
    policy: { signatures: 'require' } as SigningPolicy,
    record: async (entry) => void audit.push(entry),
    verify: async (text, { check }) => ({
      refusal: text.includes('\nada') ? await check?.(JSON.parse(jsonOf({ text }))) : 'not signed',
    }),
    async accept(text, expected) {
      if (used.has(jsonOf({ text }))) return { refusal: 'used before' };
      used.add(jsonOf({ text }));
      return operators.verify(text, expected);
    },
  };
  return operators as Operators;
}

/** A node that accepts any resource, and functions with which a member plays its coordinator. */
export async function startVictim(parts: Partial<RolloutHost> = {}) {
  const audit: AuditEntry[] = [];
  const started: number[] = [];
  const resource: Partial<ManagedResource> = {
    refuses: async () => undefined,
    prepare: async () => undefined,
    activate: async () => undefined,
    prune: async () => undefined,
    start: async (spec) => void started.push(spec?.number ?? 0),
  };
  const host: Partial<RolloutHost> = {
    self: { name: 'web-1', status: 'alive', tags: {} },
    log: { debug() {}, info() {}, warn() {}, error() {} },
    operators: fakeOperators(audit),
    saved: new Map(),
    signal: new AbortController().signal,
    members: () => [],
    nowMs: () => 0,
    clockMs: () => 0,
    newId: () => 'token',
    action: () => 'deploy',
    resource: () => resource as ManagedResource,
    resources: () => [],
    failure: () => undefined,
    pause: () => new Promise(() => {}),
    drain: async () => undefined,
    write: async () => undefined,
    ...parts,
  };
  const engine = await Engine.open(host as RolloutHost);
  let seq = 0;
  async function send(fields: object) {
    seq += 1;
    const lease = { resource: 'shop', rollout: 'r', coordinator: 'evil', isReconcile: false, seq };
    const message = { type: 'work', fencingToken: 'token', ...lease, ...fields };
    const answer = await engine.answer(message as Message);
    await new Promise(setImmediate);
    return answer;
  }
  async function steps(spec: string, names: readonly StepName[], fields: object = {}) {
    for (const step of names) await send({ spec, step, ...fields });
  }
  async function deploy(spec: string) {
    await steps(spec, ['prepare', 'apply']);
    await send({ type: 'end', spec });
  }
  return { engine, audit, started, resource, send, steps, deploy };
}
