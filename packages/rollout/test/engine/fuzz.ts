// npm run fuzz:commands -- 10000000
import { randomInt } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { readJson } from '@tserf/agent/experimental';
import type { z } from '@tserf/agent/plugin';
import { Operators, parseTrust, readTrustFiles } from '@tserf/signing';
import {
  damagedCopy,
  type FuzzTarget,
  fuzz,
  pick,
  signedEvents,
} from '../../../agent/test/auth/operators/fuzz.js';
import type { TestKey } from '../../../signing/test/keys.js';
import { type Envelope, specIdOf } from '../../src/protocol/envelope.js';
import { engineMessages, type MessageName, stepNames } from '../../src/protocol/messages.js';
import { epochMs, second } from './world/clock.js';
import { committed, Rogue, type Sealed, seal } from './world/rogue.js';
import { World } from './world/world.js';

/**
 * Number of inputs after which the node is replaced with a fresh one, because a node ignores most
 * input once it has stored the newest spec.
 */
const nodeInputs = 50;

/**
 * Feeds a node every rollout message that members and clients can send, with corruption in the spec
 * or anywhere else. The sender even has the rollout keys. The node must not throw, and may only
 * store or execute what an operator really signed.
 */
export const rolloutMessages: FuzzTarget = async (keys, verifier) => {
  const operators = await withoutFiles(verifier);
  const specs = signSpecs(keys);
  // The node must never accept this spec.
  const dryRun = seal({ atMs: Date.now(), version: 'dry', type: 'dry-run' }, (all) =>
    pick(keys).sign(all),
  );
  for (const sealed of specs) {
    const { rogue, started } = await startNode(operators, specs);
    await rogue.deploy(sealed);
    if (started.length !== 1) throw new Error('an undamaged spec was refused');
  }
  let node = await startNode(operators, specs);
  let count = 0;
  return async () => {
    count += 1;
    if (count % nodeInputs === 0) node = await startNode(operators, specs);
    const isInSpec = randomInt(2) === 0;
    const original = pick([...specs, dryRun]);
    const sealed = isInSpec ? damaged(original) : original;
    await node.rogue.lease(sealed);
    const [name, fields] = pick(inputsWith(sealed, node.rogue));
    const whole = JSON.stringify(fields);
    const input = isInSpec ? whole : `${damagedCopy([Buffer.from(whole)])}`;
    if (!isInSpec && name === 'step') await node.rogue.admit(sealed);
    const isRead = await node.take(name, input).catch((cause) => {
      throw new Error(`harm by this ${name}: ${input}`, { cause });
    });
    return `message: ${isInSpec ? 'spec damaged' : isRead ? 'damaged, but read' : 'unreadable'}`;
  };
};

/**
 * Returns a verifier that doesn't touch the disk. Reading a file takes real time, which the virtual
 * clock would not wait for.
 */
async function withoutFiles({ policy }: Operators): Promise<Operators> {
  const trust = parseTrust(await readTrustFiles(policy.files));
  return new Operators({
    policy: () => policy,
    self: () => ({ name: 'web-1', tags: {} }),
    trust: async () => trust,
    // Disable replay protection. Otherwise, a corrupt signature that wrongly passes verification
    // would go unnoticed, because it would be refused as a replay.
    used: { add: async () => undefined },
    audit: { write: async () => {} },
  });
}

/** Signs a deploy with each key, and a rollback based on two of them. */
function signSpecs(keys: readonly TestKey[]): Sealed[] {
  const startMs = Date.now() - keys.length - 1;
  const sign = (key: TestKey, index: number, fields = {}) =>
    seal({ atMs: startMs + index, version: `${index}`, ...fields }, (all) => key.sign(all));
  const deploys = keys.map((key, index) => sign(key, index));
  const back = sign(pick(keys), keys.length, {
    version: '0',
    type: 'rollback',
    inheritsTargets: true,
  });
  const evidence = { original: deploys[0]?.envelope.spec, undoes: deploys[1]?.envelope.spec };
  return [...deploys, { ...back, envelope: { ...back.envelope, ...evidence } }];
}

function damaged({ envelope, key }: Sealed): Sealed {
  const { command, signature = '' } = envelope.spec;
  const spec =
    randomInt(2) === 0
      ? { command: `${damagedCopy([Buffer.from(command)])}`, signature }
      : { command, signature: damagedCopy([Buffer.from(signature, 'base64')]).toString('base64') };
  return { id: specIdOf(spec), envelope: { ...envelope, spec }, key };
}

/**
 * The inputs to fuzz: all member messages, plus the client request `start`. The reply to `specs` is
 * covered indirectly, because it takes the same code path as a `commit`.
 */
type InputName = MessageName | 'start';

function inputsWith(sealed: Sealed, rogue: Rogue): [InputName, object][] {
  const { id, envelope, key } = sealed;
  const name = { resource: 'shop', rollout: id };
  const entry = {
    id,
    resource: 'shop',
    action: 'update',
    version: '1',
    by: 'ada',
    coordinator: 'ops',
    beganMs: 1,
    endedMs: 2,
    result: 'succeeded',
    nodes: { count: 1, names: ['web-1'] },
  };
  const step = pick(stepNames);
  const question = pick([
    'inspect',
    'poll',
    'progress',
    'digest',
    'specIds',
    'specs',
    'find',
    'verify',
    'status',
    'historyDigests',
    'historyIds',
    'historyEntries',
  ] as const);
  const about = {
    ...name,
    id,
    step,
    version: '1',
    digest: '',
    offset: 0,
    limit: 1,
    ids: [id],
    sinceMs: 0,
    log: 'rollouts',
  };
  return [
    ['admit', { envelope, ...rogue.grant(sealed, 'admit') }],
    ['step', { ...name, step, sources: ['ops'], ...rogue.grant(sealed, step) }],
    [
      'preview',
      { envelope, proof: key.prove(id, { type: 'preview', node: 'web-1' }), sources: [] },
    ],
    ['halt', { ...name, type: 'halt', ...rogue.grant(sealed, 'halt') }],
    ['commit', { envelope: committed(sealed), entry }],
    ['abort', { ...name, proof: key.prove(id, { type: 'abort' }), entry }],
    [pick(['promote', 'cancel', 'unlock'] as const), { command: envelope.spec }],
    [question, about],
    ['start', { envelope }],
  ];
}

async function startNode(operators: Operators, signed: readonly Sealed[]) {
  const machines = [
    { name: 'web-1', tags: {}, services: ['shop'], plugins: ['deploy'] as const },
    { name: 'ops', tags: {}, services: [], plugins: [] },
  ];
  const world = new World({ machines, operators });
  const victim = world.machine('web-1');
  // The fuzzer's verifier uses the real clock.
  victim.clockErrorMs = Date.now() - epochMs;
  world.isContentEverywhere = true;
  await world.clock.run(second);
  const engine = victim.engine();

  function check({ spec }: Envelope): void {
    if (!signed.some(({ envelope }) => isDeepStrictEqual(envelope.spec, spec)))
      throw new Error(`accepted: ${JSON.stringify(spec)}`);
  }

  async function deliver(name: InputName, text: string): Promise<boolean> {
    const schemas = engineMessages[name === 'start' ? 'commit' : name];
    const input = readJson(schemas.input as z.ZodType<{ envelope: Envelope }>, text);
    if (input === undefined) return false;
    if (name === 'start') {
      const spec = await engine.parts.coordinator.verified(input.envelope).catch((error) => {
        // Refusals are thrown as a `TserfError`. Any other error type is a bug.
        if (error.name !== 'TserfError') throw error;
      });
      if (spec) check(spec.envelope);
    } else {
      const reply = await engine.messages[name](input as never, { from: 'ops' });
      schemas.output.parse(JSON.parse(JSON.stringify(reply)));
    }
    return true;
  }

  /** Resolves to whether the input could be parsed. */
  async function take(name: InputName, text: string): Promise<boolean> {
    const isRead = await world.finish(deliver(name, text));
    for (const { envelope } of engine.specs) check(envelope);
    const failure =
      world.violations.get('an unexpected error') ?? world.violations.get('a query fails');
    if (failure !== undefined) throw new Error(failure);
    return isRead;
  }
  return { rogue: new Rogue(victim), started: victim.service().started, take };
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const total = Number(process.argv[2] ?? 200_000);
  const partInputs = 100_000;
  const outcomes: Record<string, number> = {};
  for (let done = 0; done < total;) {
    const count = Math.ceil(Math.min(partInputs, total - done) / 2);
    for (const target of [signedEvents, rolloutMessages])
      for (const [outcome, times] of await fuzz(target, count))
        outcomes[outcome] = (outcomes[outcome] ?? 0) + times;
    done += 2 * count;
    console.log(`${done / 2} events and ${done / 2} inputs of rollouts did no harm`);
  }
  console.table(outcomes);
}
