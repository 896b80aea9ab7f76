import { z } from '@tserf/agent/plugin';
import { expect, test } from 'vitest';
import { healthOf, serviceShape } from '../../src/resource/service.js';

const { signal } = new AbortController();

function open(settings: object, printed = '') {
  const health = healthOf(z.strictObject(serviceShape).parse(settings), undefined, printed);
  if (health === undefined) throw new Error('no health check');
  return health;
}

test('the failure reason includes the URL', async () => {
  await expect(open({ health: 'tcp://127.0.0.1:1' }).check(signal)).rejects.toThrow(
    'tcp://127.0.0.1:1: connection refused',
  );
});

test('a failed command shows its output', async () => {
  const { check } = open({ health: 'echo no database; exit 3' });

  await expect(check(signal)).rejects.toMatchObject({
    message: expect.stringContaining('exit status 3'),
    output: 'no database',
  });
});

test('the output of a service comes from its log, or from the command that started it', async () => {
  const health = 'false';

  expect(await open({ health, log: 'echo from the log' }, 'started').output(signal)).toBe(
    'from the log',
  );
  expect(await open({ health }, 'started\n').output(signal)).toBe('started');
  expect(await open({ health }).output(signal)).toContain("Set the 'log' option");
});

test('the reason omits the URL’s credentials and query string', async () => {
  const health = 'http://ada:secret@127.0.0.1:1/health?key=secret';
  const service = healthOf(z.strictObject(serviceShape).parse({ health }));

  await expect(service?.check(new AbortController().signal)).rejects.toThrow(
    'http://127.0.0.1:1/health: connection refused',
  );
});

test('waits may be zero, but time limits may not', () => {
  const schema = z.strictObject(serviceShape);

  expect(schema.parse({ drain: '0s', healthy_for: '0s' })).toMatchObject({
    drain: 0,
    healthy_for: 0,
  });
  for (const invalid of [{ drain: '-1s' }, { command_timeout: '0s' }])
    expect(schema.safeParse(invalid).success).toBe(false);
});
