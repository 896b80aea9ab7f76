import { expect, test } from 'vitest';
import { engineMessages, type MessageName } from '../../src/protocol/messages.js';
import { readSpec } from '../../src/protocol/read-spec.js';
import { isProven } from '../../src/protocol/rollout-key.js';
import type { Spec } from '../../src/protocol/spec.js';

// Messages as sent by members with protocol version 1. A cluster is upgraded node by node, so later
// releases must understand them. New fields must be optional, and nothing here may ever change.

const command =
  '{"type":"update","atMs":5,"resource":"shop","to":{"role":"web"},"version":"1.2","content":{},"by":"ada@ops","plan":{"canary":1,"batch":"25%","maxFailures":0},"before":[{"version":"1.1","content":{},"to":{}}],"rolloutKey":"iojj3XQJ8ZX9UtstPLpdcspnCb8dlBIb83SIAbQPb1w"}';
const id = '99fabad00d74713c5379a44c033711f746d3b41e';
const commit =
  'hIJ_IB_AgIQQozTjy6AkIt5M8N6vK8zPc4sB4F9unTVH2BPhHoj1iADrBQoB1hV2BJKKE1yLBD_5OW-i3HstDA';
const proof =
  'GQQKa-rkjuHlViAmkrX7nYQ9rAkCAZkW7Wl1tiUsu5SWcRtnPZY1tD3q_XKOwzFmcji5XiFKD7RZ8CuN2jdVCQ';

const signed = { command, signature: 'U1NIU0lH' };
const envelope = { spec: signed, original: signed, undoes: signed, previous: signed, commit };
const name = { resource: 'shop', rollout: id };
const grant = { fencingToken: 't1', proof };
const entry = {
  id,
  resource: 'shop',
  action: 'update',
  version: '1.2',
  by: 'ada@ops',
  coordinator: 'ops',
  beganMs: 5,
  endedMs: 9,
  result: 'succeeded',
  nodes: { count: 1, names: ['web-1'] },
};
const ok = { status: 'ok' };
const state = { resource: 'shop', version: '1.2', desired: '1.2', isCurrent: true };

test.for<[MessageName, input: object, reply: unknown]>([
  ['inspect', { resource: 'shop' }, { status: 'target', service: 'shop', digest: 'd1' }],
  ['admit', { envelope, ...grant }, { status: 'admitted', holds: 'other' }],
  ['step', { ...name, step: 'apply', ...grant, sources: ['ops'] }, { status: 'started' }],
  ['poll', { ...name, step: 'apply' }, { status: 'failed', reason: 'not healthy', output: 'log' }],
  ['halt', { ...name, type: 'halt', ...grant }, ok],
  ['check', name, { status: 'failed', reason: 'not healthy' }],
  ['commit', { envelope, entry }, ok],
  ['abort', { ...name, proof, entry }, { status: 'rejected', code: 'bad-proof', message: 'text' }],
  ['preview', { envelope, proof, sources: ['ops'] }, { status: 'running' }],
  ['verify', { resource: 'shop', id }, { status: 'done' }],
  ['progress', { rollout: id, offset: 0 }, null],
  ['promote', { command: signed }, ok],
  ['cancel', { command: signed }, ok],
  ['unlock', { command: signed }, ok],
  ['digest', { digest: 'd1' }, { digest: 'd2' }],
  ['specIds', { offset: 0 }, [id]],
  ['specs', { ids: [id] }, [envelope]],
  ['find', { resource: 'shop', version: '1.2' }, { content: {}, originals: [signed] }],
  ['status', { after: 'blog', limit: 10 }, { states: [state], hasMore: false, digest: 'd1' }],
  ['historyDigests', { sinceMs: 0 }, { rollouts: 'd1' }],
  ['historyIds', { sinceMs: 0, log: 'rollouts' }, [id]],
  ['historyEntries', { ids: [id] }, [entry]],
])('%s is accepted, even with unknown fields', ([message, fields, reply]) => {
  const { input, output } = engineMessages[message];

  expect(input.parse({ ...fields, later: 'unknown' })).toEqual(fields);
  expect(output.parse(reply)).toEqual(reply);
});

test('specs and proofs from version 1 are accepted', () => {
  const spec = readSpec(envelope) as Spec;

  expect(spec).toMatchObject({ id, version: '1.2', before: [{ version: '1.1' }] });
  expect(isProven(spec, { type: 'commit' }, commit)).toBe(true);
  expect(isProven(spec, { type: 'apply', node: 'web-1', fencingToken: 't1' }, proof)).toBe(true);
});
