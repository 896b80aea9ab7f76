import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import { configJsonSchema } from '../../../src/main/config/json-schema.js';

describe('an editor that validates a file against the schema', () => {
  const schema = z.fromJSONSchema(configJsonSchema() as Parameters<typeof z.fromJSONSchema>[0]);

  test.each([
    [{}],
    [{ $schema: './tserf.schema.json', node_name: 'a' }],
    [{ tags: { version: 1.1, role: 'web', on: true }, retry_interval: '1m30s' }],
    [{ retry_interval: '', broadcast_timeout: '1.5h', reconnect_timeout: '-.5µs' }],
    [{ handlers: [{ script: 'x', on: ['user:deploy'], where: { zone: 1 }, timeout: '10s' }] }],
    [
      {
        handlers: [
          { script: 'x', every: '5m' },
          { script: 'y', cron: '@daily' },
        ],
      },
    ],
    [{ mdns: { interface: 'lo' }, protocol: 5, profile: 'wan' }],
  ])('accepts %j', (file) => {
    expect(schema.safeParse(file).error?.issues).toBeUndefined();
  });

  test.each([
    [{ nodename: 'a' }],
    [{ bind: 7946 }],
    [{ retry_interval: 30 }],
    [{ retry_interval: '30' }],
    [{ retry_interval: '3 h' }],
    [{ protocol: 4.5 }],
    [{ profile: 'LAN' }],
    [{ tags: { a: ['x'] } }],
    [{ handlers: [{ on: 'user' }] }],
    [{ mdns: { iface: 'lo' } }],
  ])('marks %j as invalid', (file) => {
    expect(schema.safeParse(file).success).toBe(false);
  });
});
