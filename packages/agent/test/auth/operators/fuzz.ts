import { randomBytes, randomInt } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { devNull, tmpdir } from 'node:os';
import { join } from 'node:path';
import { UserEvent } from '@tserf/core';
import { Operators, payloadHash, wrapPayload } from '@tserf/signing';
import { TestKey } from '../../../../signing/test/keys.js';
import { AuditLog } from '../../../src/auth/operators/audit-log.js';
import type { HandlerQueue } from '../../../src/handlers/handler-queue.js';
import { SignedEvents, unwrapEvent } from '../../../src/handlers/signed-events.js';

/** Signed commands expire, so new ones are signed after this many inputs. */
const roundInputs = 10_000;

/**
 * Signs a fresh set of commands and returns a function. Each call of that function feeds one
 * corrupted input to a node and resolves to the outcome, or rejects if the input caused harm.
 */
export type FuzzTarget = (
  keys: readonly TestKey[],
  operators: Operators,
) => Promise<() => Promise<string>>;

/** Runs the fuzzer, and resolves to the number of times that each outcome occurred. */
export async function fuzz(target: FuzzTarget, count: number): Promise<Map<string, number>> {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-fuzz-'));
  const outcomes = new Map<string, number>();
  try {
    const { keys, operators } = makeOperators(dir);
    for (let left = count; left > 0; left -= roundInputs) {
      const attack = await target(keys, operators);
      for (let index = Math.min(left, roundInputs); index > 0; index -= 1) {
        const outcome = (await attack()).replace(/SHA256:\S+/, '…');
        outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
      }
    }
    return outcomes;
  } finally {
    rmSync(dir, { recursive: true });
  }
}

/**
 * Feeds corrupted copies of signed events through the whole path from bytes to handler. Each must
 * be refused.
 */
export const signedEvents: FuzzTarget = async (keys, operators) => {
  const events = new SignedEvents(() => operators);
  const handler = { queue: { state: {} } as HandlerQueue, gate: { take: async () => false } };
  async function refusalOf(payload: Buffer) {
    const { event, signedCommand: command } = unwrapEvent(
      new UserEvent({ name: 'restart', payload }),
    );
    return (await events.take(event as UserEvent, command, [handler]))[0]?.refusal;
  }
  const payload = Buffer.from('now');
  const fields = { action: 'event', resource: 'restart', sha256: payloadHash(payload) };
  const good = keys.map((key) => Buffer.from(wrapPayload(key.sign(fields), payload)));
  for (const input of good)
    if (await refusalOf(input)) throw new Error('an intact command was refused');
  return async () => {
    const input = damagedCopy(good);
    const refusal = await refusalOf(input).catch((error) => void console.error(error));
    if (refusal === undefined) throw new Error(`not refused: ${input.toString('base64')}`);
    return refusal;
  };
};

function makeOperators(dir: string) {
  const plain = ['ed25519', 'ecdsa', 'rsa -b 2048'].map((type) =>
    TestKey.make(dir, type, `-t ${type}`),
  );
  const authority = TestKey.make(dir, 'authority');
  const files = { operators: join(dir, 'operators') };
  const lines = [
    ...plain.map(({ line }) => `ada namespaces="*@tserf" ${line}`),
    `* cert-authority,namespaces="*@tserf" ${authority.line}`,
  ];
  writeFileSync(files.operators, lines.join('\n'));
  const operators = new Operators({
    policy: () => ({ trustDomain: 'test', signatures: 'require', files }),
    self: () => ({ name: 'web-1', tags: {} }),
    // Disable replay protection, which would hide a corrupted signature that passed verification.
    used: { add: async () => undefined },
    // Discard the audit log. A late write to the directory would make its deletion fail, and that
    // error would mask a real finding.
    audit: new AuditLog({ path: devNull, node: 'web-1', log: () => {} }),
  });
  return { keys: [...plain, authority.certify(TestKey.make(dir, 'bob'), '-n bob')], operators };
}

export const pick = <Each>(list: readonly Each[]) => list[randomInt(list.length)] as Each;

/** Returns one of the inputs, mutated in one or more places. */
export function damagedCopy(good: readonly Buffer[]): Buffer {
  let bytes = pick(good);
  while (good.some((each) => each.equals(bytes)) || randomInt(2) === 0) {
    const at = randomInt(bytes.length + 1);
    const part = pick([
      () => Buffer.of((bytes[at] ?? 0) ^ (1 << randomInt(8))),
      () => randomBytes(randomInt(9)),
      () => Buffer.from(pick(['ffffffff', '00000000', '80000000', '0a', '22']), 'hex'),
      () => Buffer.from(pick(['null', '[]', '1e999', '"__proto__"'])),
      () => pick(good).subarray(at, at + randomInt(400)),
    ])();
    // Usually preserve the length, so that the mutation gets past the first parser.
    const removed = randomInt(8) === 0 ? randomInt(100) : part.length;
    bytes = Buffer.concat([bytes.subarray(0, at), part, bytes.subarray(at + removed)]);
  }
  return bytes;
}
