import { expect, test } from 'vitest';
import { parseAuditRecord, parseOperatorsReport } from '../src/index.js';

const report = {
  trustDomain: 'prod',
  signatures: 'require',
  pluginRoles: ['backup.*'],
  files: { operators: '/etc/operators', revokedKeys: '/etc/revoked' },
  texts: { operators: '' },
  problem: 'none',
};
const record = {
  time: '2026-01-01T00:00:00Z',
  node: 'web-1',
  action: 'backup',
  resource: 'db',
  result: 'accepted',
  command: '{}',
  signature: 'AA==',
  signer: 'ada',
  key: 'SHA256:a',
  reason: 'none',
  skipped: 1,
};

test.each([
  ['an operators report', parseOperatorsReport, report],
  ['an audit record', parseAuditRecord, record],
])('%s is accepted only if every field has the right type', (_, parse, valid) => {
  expect(parse(JSON.stringify(valid))).toEqual(valid);
  for (const [field, value] of Object.entries(valid))
    for (const wrong of [null, Array.isArray(value) ? [null] : [], {}, true])
      expect(parse(JSON.stringify({ ...valid, [field]: wrong })), field).toBeUndefined();
  for (const text of ['', '{', 'null', '[]', '{}', '7']) expect(parse(text)).toBeUndefined();
});

test('an audit record with an unknown result is rejected', () => {
  expect(parseAuditRecord(JSON.stringify({ ...record, result: 'fine' }))).toBeUndefined();
});
