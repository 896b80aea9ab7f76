// npm run fuzz:orders -- 10000000
import { randomBytes, randomInt } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { UserEvent } from '@tserf/core';
import type { HandlerQueue } from '../../src/handlers/handler-queue.js';
import { SignedEvents, unwrapEvent } from '../../src/handlers/signed-events.js';
import { AuditLog } from '../../src/orders/audit-log.js';
import { Operators, payloadHash, wrapPayload } from '../../src/orders/index.js';
import { TestKey } from './keys.js';

/** Orders expire, so new ones are signed after this many inputs. */
const roundInputs = 10_000;

/**
 * Sends damaged copies of signed events all the way from their bytes to a handler. Resolves to how often each refusal came.
 *
 * @throws {Error} with the input, if one is accepted or causes an exception
 */
export async function fuzzOrders(count: number): Promise<ReadonlyMap<string, number>> {
  const folder = mkdtempSync(join(tmpdir(), 'tserf-fuzz-'));
  const refusals = new Map<string, number>();
  try {
    const { keys, refusalOf } = startNode(folder);
    const payload = Buffer.from('now');
    const fields = { action: 'event', item: 'restart', sha256: payloadHash(payload) };
    for (let left = count; left > 0; left -= roundInputs) {
      const good = keys.map((key) => Buffer.from(wrapPayload(key.order(fields), payload)));
      for (const input of good)
        if (await refusalOf(input)) throw new Error('an undamaged order was refused');
      for (let index = Math.min(left, roundInputs); index > 0; index -= 1) {
        const input = damagedCopy(good);
        const refusal = await refusalOf(input).catch((error) => void console.error(error));
        if (refusal === undefined) throw new Error(`not refused: ${input.toString('base64')}`);
        const kind = refusal.replace(/SHA256:\S+/, '…');
        refusals.set(kind, (refusals.get(kind) ?? 0) + 1);
      }
    }
    return refusals;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function startNode(folder: string) {
  const plain = ['ed25519', 'ecdsa', 'rsa -b 2048'].map((type) =>
    TestKey.make(folder, type, `-t ${type}`),
  );
  const authority = TestKey.make(folder, 'authority');
  const files = { operators: join(folder, 'operators') };
  const lines = [...plain.map(({ line }) => `ada ${line}`), `* cert-authority ${authority.line}`];
  writeFileSync(files.operators, lines.join('\n'));
  const operators = new Operators({
    policy: () => ({ cluster: 'test', signatures: 'require', files }),
    self: () => ({ name: 'web-1', tags: {} }),
    // Otherwise a damaged signature that passes would be refused as a replay.
    used: { add: async () => undefined },
    audit: new AuditLog({ path: join(folder, 'audit'), node: 'web-1', log: () => {} }),
  });
  const events = new SignedEvents(() => operators);
  const handler = { queue: { state: {} } as HandlerQueue, gate: { take: async () => false } };
  return {
    keys: [...plain, authority.certify(TestKey.make(folder, 'bob'), '-n bob')],
    async refusalOf(payload: Buffer) {
      const { event, order } = unwrapEvent(new UserEvent({ name: 'restart', payload }));
      return (await events.take(event as UserEvent, order, [handler]))[0]?.refusal;
    },
  };
}

function damagedCopy(good: readonly Buffer[]): Buffer {
  const pick = <Each>(list: readonly Each[]) => list[randomInt(list.length)] as Each;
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
    // Mostly, the lengths stay right, so that the damage gets past the first reader.
    const removed = randomInt(8) === 0 ? randomInt(100) : part.length;
    bytes = Buffer.concat([bytes.subarray(0, at), part, bytes.subarray(at + removed)]);
  }
  return bytes;
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  console.table(Object.fromEntries(await fuzzOrders(Number(process.argv[2] ?? 200_000))));
