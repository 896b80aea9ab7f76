import { testMember } from '@tserf/agent/testing';
import { expect, test } from 'vitest';
import { recordsOf, recordText } from '../../src/dns/records.js';

const options = { zone: 'cluster.test', port_tag: 'port', services: { db: 'postgres' } };

function textsOf(...members: Parameters<typeof testMember>[0][]): string[] {
  return recordsOf(members.map(testMember), options).records.map(recordText).sort();
}

test('a member has records for its name, its address, its role and its tags', () => {
  expect(
    textsOf({ name: 'web-1', address: '10.0.0.7', tags: { role: 'web', port: '8080' } }),
  ).toEqual([
    '7.0.0.10.in-addr.arpa PTR web-1.node.cluster.test',
    '_web._tcp.cluster.test SRV 0 0 8080 web-1.node.cluster.test',
    'web-1.node.cluster.test A 10.0.0.7',
    'web-1.node.cluster.test TXT port=8080',
    'web-1.node.cluster.test TXT role=web',
    'web.cluster.test A 10.0.0.7',
  ]);
});

test('an IPv6 address has AAAA records and a name in ip6.arpa', () => {
  const member = testMember({ name: 'a', address: 'fd00::53' });

  expect(recordsOf([member], options).records.map(recordText)).toEqual([
    'a.node.cluster.test AAAA fd00::53',
    `3.5.${'0.'.repeat(28)}d.f.ip6.arpa PTR a.node.cluster.test`,
  ]);
});

test('only live members have records', () => {
  expect(textsOf({ name: 'a', status: 'failed' }, { name: 'b', status: 'leaving' })).toEqual([]);
});

test('a member whose service is down keeps only its own name, unless the service is down everywhere', () => {
  const addressesOf = (role: string, ...down: string[]) =>
    textsOf(
      ...down.map((down, index) => ({
        name: `m${index}`,
        address: `10.0.0.${index}`,
        tags: { role, port: '80', down },
      })),
    ).filter((text) => text.includes(' A ') || text.includes(' SRV '));

  expect(addressesOf('web', 'redis', 'web')).toEqual([
    '_web._tcp.cluster.test SRV 0 0 80 m0.node.cluster.test',
    'm0.node.cluster.test A 10.0.0.0',
    'm1.node.cluster.test A 10.0.0.1',
    'web.cluster.test A 10.0.0.0',
  ]);
  expect(addressesOf('db', 'postgres', 'db')).toContain('db.cluster.test A 10.0.0.1');
  expect(addressesOf('db', 'postgres', 'db')).not.toContain('db.cluster.test A 10.0.0.0');
  expect(addressesOf('web', 'web', 'web')).toHaveLength(6);
});

test.each(['', '0', '65536', 'http', '80 '])('the port tag %j produces no SRV record', (port) => {
  const records = textsOf({ name: 'a', tags: { role: 'web', port } });

  expect(records.filter((text) => text.includes(' SRV '))).toEqual([]);
});

test('names become valid host names', () => {
  const longName = `${'x'.repeat(62)}-y`;
  const names = ['Web_1.example.com', '-db-', longName].map((name) => ({ name }));

  expect(textsOf(...names).filter((text) => text.includes(' A '))).toEqual([
    'db.node.cluster.test A 10.0.0.1',
    'web-1-example-com.node.cluster.test A 10.0.0.1',
    `${'x'.repeat(62)}.node.cluster.test A 10.0.0.1`,
  ]);
});

test('when members have the same DNS name, all agents choose the same one and report the others', () => {
  const members = [
    { name: 'web_1', address: '10.0.0.1' },
    { name: 'web-1', address: '10.0.0.2' },
    { name: '東京', address: '10.0.0.3' },
  ].map(testMember);

  const { records, problems } = recordsOf(members, options);

  expect(recordsOf(members.reverse(), options).problems).toEqual(problems);
  expect(records.map(recordText)).toContain('web-1.node.cluster.test A 10.0.0.2');
  expect(records.map(recordText)).not.toContain('web-1.node.cluster.test A 10.0.0.1');
  expect(problems).toEqual([
    "member 'web_1' has no DNS name, because 'web-1' already has the name 'web-1'; rename one of them",
    "member '東京' has no DNS name, because it contains no ASCII letters or digits",
  ]);
});

test('roles with the same DNS name are not mixed', () => {
  const members = [
    { name: 'a', address: '10.0.0.1', tags: { role: 'web.api' } },
    { name: 'b', address: '10.0.0.2', tags: { role: 'web-api' } },
  ].map(testMember);

  const { records, problems } = recordsOf(members, options);

  expect(records.map(recordText).filter((text) => text.startsWith('web-api.'))).toEqual([
    'web-api.cluster.test A 10.0.0.2',
  ]);
  expect(problems).toEqual([
    "role 'web.api' has no DNS name, because 'web-api' already has the name 'web-api'; rename one of them",
  ]);
});

test.each([
  ['db', [{ drain: 'blog' }, { drain: 'postgres' }, { drain: 'true' }], [1]],
  ['db', [{ down: 'postgres' }, { drain: 'postgres' }], [1]],
  ['db', [{ drain: 'true' }, { drain: 'postgres' }], [1, 2]],
  ['web', [{ drain: 'new' }, { drain: 'new,shop' }], [1]],
])('the role %s with the tags %j resolves to the members %j', (role, tags, expected) => {
  const members = tags.map((own, index) => ({
    name: `node-${index + 1}`,
    address: `10.0.0.${index + 1}`,
    tags: { role, ...own },
  }));

  const texts = textsOf(...members).filter((text) => text.startsWith(`${role}.`));

  expect(texts).toEqual(expected.map((number) => `${role}.cluster.test A 10.0.0.${number}`));
});

test('each published port has an SRV record, unless others can serve instead', () => {
  const texts = textsOf(
    { name: 'a', tags: { ports: `blog:80,shop:81,${'x'.repeat(63)}:82` } },
    { name: 'b', tags: { ports: 'blog:90,shop:91', drain: 'shop' } },
  );

  expect(texts.filter((text) => text.includes(' SRV '))).toEqual([
    '_blog._tcp.cluster.test SRV 0 0 80 a.node.cluster.test',
    '_blog._tcp.cluster.test SRV 0 0 90 b.node.cluster.test',
    '_shop._tcp.cluster.test SRV 0 0 81 a.node.cluster.test',
  ]);
});

test('a role has the published port of its service, and not the members without one', () => {
  const texts = textsOf(
    { name: 'a', address: '10.0.0.1', tags: { role: 'db', ports: 'postgres:5432' } },
    { name: 'worker', address: '10.0.0.2', tags: { role: 'db' } },
  );

  expect(texts.filter((text) => /^_?db/.test(text))).toEqual([
    '_db._tcp.cluster.test SRV 0 0 5432 a.node.cluster.test',
    'db.cluster.test A 10.0.0.1',
  ]);
});
