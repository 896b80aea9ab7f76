import { expect, test } from 'vitest';
import { needsKey, withKnownKey } from '../../src/cluster/encryption.js';
import { previewUp } from '../../src/cluster/preview.js';
import { fakeEngine } from '../support/fake-engine.js';

const handlers = [{ name: 'log' }];
const variable = 'TSERF_TRUSTED_NETWORK=true';

/** The output of `tserf config show`. */
const shown = (settings: object) =>
  JSON.stringify({ settings: { trusted_network: false, ...settings } });

test.each([
  ['handlers', true, shown({ handlers, encrypt_key: '' })],
  ['operators', true, shown({ handlers: [], operators: '/etc/operators' })],
  ['an earlier version', true, JSON.stringify({ settings: { handlers } })],
  ["only Serf's settings", false, shown({ handlers: [], operators: '' })],
  ['their own key', false, shown({ handlers, encrypt_key: '<redacted>' })],
  ['their own keyring', false, shown({ handlers, keyring_file: '/etc/keyring' })],
  ['a trusted network', false, shown({ handlers, trusted_network: true })],
  ['no tserf', false, 'Usage: serf'],
])('that agents with %s need a key is %s', (_, expected, output) => {
  expect(needsKey(output)).toBe(expected);
});

test('a given key is never ignored', () => {
  const encryptionKey = new Uint8Array(32);

  expect(withKnownKey({ image: 'any' }, undefined, { encryptionKey }).isEncrypted).toBe(true);
});

test.each([
  ['from before the rule', {}, {}, [variable]],
  [
    'from before the rule that has grown since',
    {},
    { 'tserf.trusted-network': 'true' },
    [variable],
  ],
  ['that needed no key', {}, { 'tserf.trusted-network': 'false' }, []],
  ['with a key', { isEncrypted: true }, {}, []],
])('a node that is added to a cluster %s', async (_, settings, labels, Env) => {
  const Labels = {
    'tserf.cluster': 'lab',
    'tserf.index': '1',
    'tserf.settings': JSON.stringify({ image: 'any', ...settings }),
    ...labels,
  };
  const first = {
    Id: '1',
    Names: [],
    State: 'running',
    NetworkSettings: { Networks: {} },
    Ports: [],
  };
  const { docker } = await fakeEngine({
    'GET /containers/json': [{ ...first, Labels }],
    'GET /networks': [],
    'GET /volumes': { Volumes: [] },
  });

  const steps = await previewUp(docker, 'lab', 2, { image: 'any' });

  expect(steps.filter(({ name }) => name === 'create')).toMatchObject([{ parameters: { Env } }]);
});
