import { testMember } from '@tserf/agent/testing';
import { type Answer, type DecodedPacket, decode, encode, type Question } from 'dns-packet';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { DnsRecordTable } from '../../src/dns/record-table.js';
import { recordsOf } from '../../src/dns/records.js';
import { respond } from '../../src/dns/respond.js';

const members = Array.from({ length: 100 }, (_, index) =>
  testMember({
    name: `web-${index}`,
    address: `10.0.0.${index}`,
    tags: { role: 'web', port: '80' },
  }),
);
const { records } = recordsOf(members, { zone: 'cluster.test', port_tag: 'port', services: {} });
const table = new DnsRecordTable(records, {
  zones: ['cluster.test', '0.10.in-addr.arpa'],
  ttl: 5,
  serverName: 'web-0.node.cluster.test',
  serial: 1,
});

const recursionDesired = 1 << 8;

function query(name: string, type: Question['type'], additionals: Answer[] = []): Buffer {
  return encode({ id: 7, flags: recursionDesired, questions: [{ name, type }], additionals });
}

function edns(udpPayloadSize: number, ednsVersion = 0): Answer {
  const rest = { extendedRcode: 0, flags: 0, flag_do: false, options: [] };
  return { type: 'OPT', name: '.', udpPayloadSize, ednsVersion, ...rest };
}

function ask(bytes: Buffer, transport: 'udp' | 'tcp' = 'udp') {
  const response = respond(bytes, table, transport);
  if (response === undefined) throw new Error('no answer');
  const packet = decode(response) as DecodedPacket & { rcode: string };
  return { ...packet, bytes: response.length };
}

test("preserves the question's letter case, and includes the TTL", () => {
  const { id, type, questions, answers, rcode, flag_aa, flag_rd } = ask(
    query('Web-7.NODE.cluster.test', 'A'),
  );

  expect({ id, type, rcode, flag_aa, flag_rd }).toEqual({
    id: 7,
    type: 'response',
    rcode: 'NOERROR',
    flag_aa: true,
    flag_rd: true,
  });
  expect(questions).toEqual([{ name: 'Web-7.NODE.cluster.test', type: 'A', class: 'IN' }]);
  expect(answers).toMatchObject([{ name: 'Web-7.NODE.cluster.test', data: '10.0.0.7', ttl: 5 }]);
});

test("an SRV answer includes its hosts' addresses", () => {
  const { answers, additionals } = ask(query('_web._tcp.cluster.test', 'SRV'), 'tcp');

  expect(answers).toHaveLength(100);
  expect(answers).toContainEqual(
    expect.objectContaining({
      data: { priority: 0, weight: 0, port: 80, target: 'web-7.node.cluster.test' },
    }),
  );
  expect(additionals).toContainEqual(
    expect.objectContaining({ name: 'web-7.node.cluster.test', data: '10.0.0.7' }),
  );
});

test.each([
  ['missing.cluster.test', 'A', 'NXDOMAIN', 'cluster.test'],
  ['web.cluster.test', 'AAAA', 'NOERROR', 'cluster.test'],
  ['node.cluster.test', 'A', 'NOERROR', 'cluster.test'],
  ['_tcp.cluster.test', 'SRV', 'NOERROR', 'cluster.test'],
  ['1.1.0.10.in-addr.arpa', 'PTR', 'NXDOMAIN', '0.10.in-addr.arpa'],
] as const)('%s %s gets an empty answer that clients may cache', (name, type, code, zone) => {
  const { rcode, answers, authorities } = ask(query(name, type));

  expect({ rcode, answers }).toEqual({ rcode: code, answers: [] });
  expect(authorities).toMatchObject([{ name: zone, type: 'SOA', data: { minimum: 5 } }]);
});

test.each(['example.com', 'test', 'xcluster.test', '.', '8.8.8.8.in-addr.arpa'])(
  'refuses to answer for %s',
  (name) => {
    expect(ask(query(name, 'A'))).toMatchObject({ rcode: 'REFUSED', flag_aa: false });
  },
);

test('resolves member addresses outside the reverse zones', () => {
  const [record] = recordsOf([testMember({ name: 'a', address: '192.0.2.1' })], {
    zone: 'cluster.test',
    port_tag: 'port',
    services: {},
  }).records.filter(({ type }) => type === 'PTR');
  const options = { zones: ['cluster.test'], ttl: 5, serverName: 'a', serial: 1 };
  const other = new DnsRecordTable(record === undefined ? [] : [record], options);

  expect(other.find('1.2.0.192.in-addr.arpa', 'PTR')?.answers).toHaveLength(1);
  expect(other.find('2.2.0.192.in-addr.arpa', 'PTR')).toBeUndefined();
});

test.each([
  [undefined, 512],
  [edns(100), 512],
  [edns(800), 800],
  [edns(1_232), 1_232],
])('tells clients to use TCP when an answer is too long', (option, limit) => {
  const response = ask(query('web.cluster.test', 'A', option && [option]));

  expect(response.flag_tc).toBe(true);
  expect(response.bytes).toBeLessThanOrEqual(limit);
  expect(response.bytes).toBeGreaterThan(limit - 50);
  expect(ask(query('web.cluster.test', 'A'), 'tcp')).toMatchObject({ flag_tc: false });
});

test("a client's advertised size above 1,232 bytes is honored, up to 8,192", () => {
  const services = (size: number) => ask(query('_web._tcp.cluster.test', 'SRV', [edns(size)]));

  expect(services(8_192)).toMatchObject({ flag_tc: false, answers: { length: 100 } });
  expect(services(65_535).bytes).toBeLessThanOrEqual(8_192);
});

test('an ANY query gets only one type of record', () => {
  const { answers = [] } = ask(query('web-7.node.cluster.test', 'ANY' as 'A'));

  expect(new Set(answers.map(({ type }) => type)).size).toBe(1);
});

test('an unknown EDNS version gets BADVERS', () => {
  const { answers, additionals } = ask(query('web.cluster.test', 'A', [edns(1_232, 1)]));

  expect(answers).toEqual([]);
  expect(additionals).toMatchObject([{ type: 'OPT', extendedRcode: 1, ednsVersion: 0 }]);
});

test('updates and other operations are not implemented', () => {
  const bytes = query('cluster.test', 'SOA');
  bytes.writeUInt8(5 << 3, 2);

  expect(ask(bytes)).toMatchObject({ opcode: 'UPDATE', rcode: 'NOTIMP' });
});

const name = [1, 97, 0];
test.each([
  ['a name that points to itself', 1, [0xc0, 12, 0, 1, 0, 1]],
  ['a name that is cut off', 1, [63, 97]],
  ['a name with bytes that are not text', 1, [1, 0xff, 0, 0, 1, 0, 1]],
  ['a label with a dot', 1, [3, 97, 46, 98, 0, 0, 1, 0, 1]],
  ['65535 questions', 65_535, [...name, 0, 1, 0, 1]],
  ['no question', 0, []],
])('%s is malformed', (_, questions, rest) => {
  const header = Buffer.alloc(12);
  header.writeUInt16BE(questions, 4);

  const response = ask(Buffer.concat([header, Buffer.from(rest)]));

  expect(response).toMatchObject({ rcode: 'FORMERR', bytes: 12 });
});

test('responses and fragments are ignored, so that two servers cannot loop forever', () => {
  expect(respond(encode({ type: 'response' }), table, 'udp')).toBeUndefined();
  expect(respond(Buffer.alloc(11), table, 'udp')).toBeUndefined();
});

test('arbitrary bytes get either a short, decodable response or none', async () => {
  const valid = query('_web._tcp.cluster.test', 'SRV', [edns(4_096)]);
  const mutated = fc
    .array(fc.tuple(fc.nat(valid.length - 1), fc.nat(255)), { minLength: 1, maxLength: 6 })
    .map((changes) => {
      const bytes = Buffer.from(valid);
      for (const [at, value] of changes) bytes[at] = value;
      return bytes;
    });
  const random = fc.uint8Array({ maxLength: 600 }).map((bytes) => Buffer.from(bytes));

  await fc.assert(
    fc.property(fc.oneof(mutated, random), (bytes) => {
      const response = respond(bytes, table, 'udp');
      if (response === undefined) return;
      expect(response.length).toBeLessThanOrEqual(8_192);
      expect(decode(response).type).toBe('response');
    }),
    { numRuns: 2_000 },
  );
});
