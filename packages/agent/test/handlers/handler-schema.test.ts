import { describe, expect, test } from 'vitest';
import { handlerConfig } from '../../src/handlers/handler-config.js';
import { handlerSchema } from '../../src/handlers/handler-schema.js';

const read = (entry: unknown) => handlerConfig(handlerSchema.parse(entry));

describe('an entry of handlers:', () => {
  test('requires a script and an event, and has defaults for the rest', () => {
    expect(read({ script: './notify.sh', on: 'member-failed' })).toEqual({
      name: './notify.sh',
      runs: './notify.sh',
      on: ['member-failed'],
      where: {},
      from: undefined,
      coalesce: false,
      once: false,
      signed: false,
      single: false,
      quorum: 1,
      timeoutMs: undefined,
      concurrency: 1,
      queueLimit: 16_384,
      retry: { attempts: 0, delayMs: 1_000, maxDelayMs: 60_000 },
      outputLimitBytes: 8_192,
    });
  });

  test('accepts all keys', () => {
    const entry = {
      name: 'deploy',
      script: ['/usr/bin/deploy', '--now'],
      on: ['user:deploy', 'member-failed'],
      where: { role: 'web|db' },
      from: { role: 'ci' },
      coalesce: true,
      once: true,
      signed: true,
      single: true,
      quorum: 2,
      timeout: '1m30s',
      concurrency: 4,
      queue: 10,
      retry: { attempts: 3, delay: '500ms', max_delay: '5s' },
      output_limit: 1_048_576,
    };

    expect(read(entry)).toEqual({
      name: 'deploy',
      runs: ['/usr/bin/deploy', '--now'],
      on: ['user:deploy', 'member-failed'],
      where: { role: 'web|db' },
      from: { role: 'ci' },
      coalesce: true,
      once: true,
      signed: true,
      single: true,
      quorum: 2,
      timeoutMs: 90_000,
      concurrency: 4,
      queueLimit: 10,
      retry: { attempts: 3, delayMs: 500, maxDelayMs: 5_000 },
      outputLimitBytes: 1_048_576,
    });
  });

  test.each([
    [{ on: '*' }, 'script'],
    [{ script: '', on: '*' }, 'script'],
    [{ script: [], on: '*' }, 'script'],
    [{ script: 'x' }, 'on'],
    [{ script: 'x', on: [] }, 'on'],
    [{ script: 'x', on: 'member-joined' }, 'on'],
    [{ script: 'x', on: ['user', ' query'] }, 'on'],
    [{ script: 'x', on: '*', timeout: 5 }, 'timeout'],
    [{ script: 'x', on: '*', timeout: '-5s' }, 'timeout'],
    [{ script: 'x', on: '*', concurrency: 0 }, 'concurrency'],
    [{ script: 'x', on: '*', queue: -1 }, 'queue'],
    [{ script: 'x', on: '*', retry: { attempts: 1.5 } }, 'retry'],
    [{ script: 'x', on: '*', retry: { tries: 1 } }, 'retry'],
    [{ script: 'x', on: '*', where: { role: 1 } }, 'where'],
    [{ script: 'x', on: 'member-join', from: { role: 'ci' } }, 'from'],
    [{ script: 'x', on: 'user', once: true }, 'name'],
    [{ name: 'x', script: 'x', on: ['member-join', 'member-leave'], once: true }, 'once'],
    [{ script: 'x', every: '500ms' }, 'every'],
    [{ script: 'x', every: '5m', cron: '@daily' }, 'cron'],
    [{ script: 'x', every: '24h', timezone: 'UTC' }, 'timezone'],
    [{ script: 'x', every: '5m', signed: true }, 'signed'],
    [{ script: 'x', on: '*', thread: true }, 'thread'],
    [{ script: 'x', on: '*', quorum: 2 }, 'quorum'],
    [{ script: 'x', on: '*', time_out: '5s' }, undefined],
  ])('%j is refused, and the error names the key', (entry, key) => {
    const { error } = handlerSchema.safeParse(entry);

    expect(error?.issues.map(({ path }) => path[0])).toEqual([key]);
  });
});
