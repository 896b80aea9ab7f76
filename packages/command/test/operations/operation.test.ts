import { OperationError } from '@tserf/core/internal';
import { expect, test } from 'vitest';
import { runOperation, stepPrinter } from '../../src/operations/operation.js';
import type { Io } from '../../src/output/io.js';
import { recordIo } from '../../src/testing/index.js';

const steps = [
  { name: 'launch', subject: 'lab', tookMs: undefined },
  { name: 'launch', subject: 'lab', tookMs: 40 },
  { name: 'running', subject: 'lab', tookMs: undefined },
];

const above = '\x1b[A\x1b[2K';

test.each([
  ['auto', undefined, 'launch lab (40 ms)\n'],
  ['auto', 15, `launch lab …\n${above}launch lab (40\n${above}running lab …\n`],
  ['auto', 0, `launch lab …\n${above}launch lab (40 ms)\n${above}running lab …\n`],
  ['plain', 15, 'launch lab (40 ms)\n'],
  ['json', 15, '{"name":"launch","subject":"lab","took_ms":40}\n'],
  ['none', 15, ''],
])('-progress=%s reports steps in a terminal of %s columns', (form, columns, expected) => {
  let printed = '';
  const stderr = {
    isTTY: columns !== undefined,
    columns,
    write: (text: string | Uint8Array) => {
      printed += text;
    },
  };

  const print = stepPrinter({ stderr } as unknown as Io, form);
  for (const step of steps) print(step);

  expect(printed).toBe(expected);
});

test.each([
  ['plain', 'create lab-001 (3/7, 40 ms)\n'],
  ['json', '{"name":"create","subject":"lab-001","took_ms":40,"index":3,"total":7}\n'],
])('-progress=%s shows the total number of steps if it is known', (form, expected) => {
  const { io, stderr } = recordIo();

  stepPrinter(io, form)({ name: 'create', subject: 'lab-001', tookMs: 40, index: 3, total: 7 });

  expect(stderr()).toBe(expected);
});

test.each(['SIGINT', 'SIGTERM', 'SIGHUP'] as const)(
  '%s lets an operation clean up',
  async (name) => {
    const { io, signal } = recordIo();
    let hasCleanedUp = false;
    const running = runOperation({ flags: { format: 'text' }, io }, '', async (aborted) => {
      await new Promise((resolve) => aborted.addEventListener('abort', resolve));
      hasCleanedUp = true;
      return 130;
    });

    expect(signal(name)).toBe(true);

    expect(await running).toBe(130);
    expect(hasCleanedUp).toBe(true);
  },
);

test('a second interrupt skips the cleanup and reports what is left', async () => {
  const { io, signal, stderr } = recordIo();
  const leftovers = async () => 'lab-001 is left.';
  const forever = new Promise<number>(() => {});
  const running = runOperation({ flags: { format: 'text' }, io }, leftovers, () => forever);

  signal('SIGINT');
  signal('SIGINT');

  expect(await running).toBe(130);
  expect(stderr()).toBe('Interrupted again: lab-001 is left.\n');
});

test('an error reports what was rolled back and what is left', async () => {
  const { io, stderr } = recordIo();

  const code = await runOperation({ flags: { format: 'text' }, io }, '', async () => {
    const outcome = { rolledBack: ['i-1', 'i-2'], left: ['sg-1'] };
    throw new OperationError('TIMEOUT', 'too slow', outcome);
  });

  expect(stderr()).toBe('Error: too slow\nRolled back: i-1, i-2\nNot removed: sg-1\n');
  expect(code).toBe(6);
});
