// npm run fuzz:specs -- 10000000
import { randomInt } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { readJson } from '@tserf/agent/plugin';
import type { Operators } from '@tserf/signing';
import {
  damagedCopy,
  type FuzzTarget,
  fuzz,
  pick,
  signedEvents,
} from '../../../agent/test/auth/operators/fuzz.js';
import type { TestKey } from '../../../signing/test/keys.js';
import { answerSchema, messageSchema } from '../../src/protocol/messages.js';
import { jsonOf } from '../../src/protocol/spec.js';
import { plan, startVictim } from './victim.js';

/** A node that has accepted a spec, or is leased to a rollout, ignores much. So a new one starts after this many inputs. */
const nodeInputs = 50;

/**
 * Gives a node all that members and the command line can send about rollouts, with damage in the spec or anywhere else. The node must
 * not throw, and may only store or carry out what was really signed.
 */
export const rolloutMessages: FuzzTarget = async (keys, operators) => {
  const [first = '', ...specs] = signSpecs(keys);
  const good = specs.map((spec) => Buffer.from(spec));
  const start = () => startNode(operators as unknown as Operators, [first, ...specs]);
  for (const spec of specs) {
    const { deploy, started } = await start();
    await deploy(spec);
    if (started.length !== 1) throw new Error('an undamaged order was refused');
  }
  let node = await start();
  let seq = 0;
  return async () => {
    seq += 1;
    if (seq % nodeInputs === 0) {
      node = await start();
      if (randomInt(2) === 0) await node.deploy(first);
    }
    const isInSpec = randomInt(2) === 0;
    const spec = `${isInSpec ? damagedCopy(good) : pick(good)}`;
    const [way, fields] = pick(inputsWith(spec, seq + nodeInputs));
    const whole = JSON.stringify(fields);
    const input = isInSpec ? whole : `${damagedCopy([Buffer.from(whole)])}`;
    const isRead = await node.take(way, input).catch((cause) => {
      throw new Error(`harm by this ${way}: ${input}`, { cause });
    });
    return `${way}: ${isInSpec ? 'order damaged' : isRead ? 'damaged, but read' : 'unreadable'}`;
  };
};

/** A deploy, a newer one by each key, and a rollback that is based on two of them. */
function signSpecs(keys: readonly TestKey[]): string[] {
  const startMs = Date.now() - keys.length - 1;
  const sign = (key: TestKey, index: number, fields = {}) => {
    const atMs = startMs + index;
    const version = `${index}`;
    return key.order({ atMs, number: atMs, version, by: 'ada', content: {}, plan, ...fields });
  };
  const deploys = [pick(keys), ...keys].map((key, index) => sign(key, index));
  const back = { version: '0', isRollback: true, isKept: true };
  return [...deploys, `${sign(pick(keys), deploys.length, back)}\n${deploys[0]}`];
}

type Way = 'message' | 'answer' | 'command';

function inputsWith(spec: string, seq: number): [Way, object][] {
  const resource = 'shop';
  const rollout = 'r';
  const version = '1';
  const isReconcile = randomInt(3) === 0;
  const lease = {
    resource,
    rollout,
    coordinator: 'evil',
    isReconcile,
    seq,
    fencingToken: 'token',
    spec,
  };
  const entry = {
    ...lease,
    id: rollout,
    action: 'update',
    version,
    by: 'ada',
    result: 'succeeded',
  };
  const question = pick(['unlock', 'digest', 'specs', 'find', 'tried', 'status']);
  const about = { resource, rollout, version, from: 'evil', digest: '', offset: 0 };
  const steps = ['prepare', 'apply', 'check', 'undo'];
  return [
    ...steps.map((step): [Way, object] => ['message', { type: 'work', ...lease, step }]),
    ['message', { type: 'end', ...lease, entry: { ...entry, beganMs: 1, endedMs: 2, nodes: [] } }],
    ['message', { type: 'behind', resource, spec }],
    ['message', { type: question, ...about }],
    ['answer', { specs: [spec] }],
    ['command', { specs: [spec] }],
  ];
}

async function startNode(operators: Operators, signed: readonly string[]) {
  const harm: string[] = [];
  let pending: string[] = [];
  const { engine, resource, started, deploy, send } = await startVictim({
    operators,
    log: { debug() {}, info() {}, warn() {}, error: (text) => void harm.push(text) },
    clockMs: () => Date.now(),
    random: () => 0,
    pause: (ms) => (ms === 0 ? Promise.resolve() : new Promise(() => {})),
    ask: async () => ({ specs: pending.splice(0) }),
  });
  function check(spec?: { readonly text: string }): undefined {
    if (spec === undefined) return;
    const lines = spec.text.split('\n');
    const original = signed.find((text) => jsonOf({ text }) === lines[0]);
    if (!original?.split('\n').every((line) => lines.includes(line)))
      harm.push(`accepted: ${spec.text}`);
  }
  Object.assign(resource, {
    prepare: async (spec: never) => check(spec),
    find: async () => ({}),
  });

  async function deliver(way: Way, input: string): Promise<boolean> {
    if (way === 'message') {
      const message = readJson(messageSchema, input);
      if (message !== undefined) JSON.stringify(await engine.answer(message));
      return message !== undefined;
    }
    const { specs } = readJson(answerSchema, input) ?? {};
    if (way === 'answer') {
      pending = [...(specs ?? [])];
      await send({ type: 'digest', from: 'evil', digest: '' });
    } else
      for (const text of specs ?? [])
        await engine.admission.signed(text).then(
          (request) => check(request.signed),
          // A refusal is a plain error.
          (error) => error.name === 'Error' || harm.push(error.stack),
        );
    return specs !== undefined;
  }

  /** Resolves to whether the input could be read. */
  async function take(way: Way, input: string): Promise<boolean> {
    const isRead = await deliver(way, input);
    await new Promise(setImmediate);
    for (const spec of engine.specs) check(spec);
    if (harm.length > 0) throw new Error(harm.join('\n'));
    return isRead;
  }
  return { started, deploy, take };
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const total = Number(process.argv[2] ?? 200_000);
  const partInputs = 100_000;
  const outcomes: Record<string, number> = {};
  for (let done = 0; done < total; ) {
    const count = Math.ceil(Math.min(partInputs, total - done) / 2);
    for (const target of [signedEvents, rolloutMessages])
      for (const [outcome, times] of await fuzz(target, count))
        outcomes[outcome] = (outcomes[outcome] ?? 0) + times;
    done += 2 * count;
    console.log(`${done / 2} events and ${done / 2} inputs of rollouts did no harm`);
  }
  console.table(outcomes);
}
