// @module-tag nightly
// @module-tag needs/lan
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { Lan } from '../harness/lan.ts';
import type { Member } from '../harness/lan-member.ts';

const program = [
  process.execPath,
  fileURLToPath(new URL('fixtures/event-burst.mjs', import.meta.url)),
];

test('a burst of events arrives over IPv6 with an MTU of 1,280, where fragments are dropped', async () => {
  await using lan = await Lan.start(2, program);
  const [receiver, sender] = lan.members as [Member, Member];
  for (const [index, { machine }] of lan.members.entries()) {
    await machine.run(`
      ip link set lan0 mtu 1280
      ip address add fd00::${index + 1}/64 dev lan0 nodad`);
  }
  await lan.drop('ip6 nexthdr ipv6-frag');

  await receiver.start(undefined, '--bind=[fd00::1]');
  await sender.start(undefined, '--bind=[fd00::2]', '--join=[fd00::1]');

  const received = () => receiver.lines.filter(({ text }) => text.startsWith('event '));
  await eventually(() => expect(received().length).toBe(60), { withinMs: 15_000 });
  for (const { machine } of lan.members)
    expect(await machine.run('cat /proc/net/snmp6')).toMatch(/^Ip6FragCreates\s+0$/m);
}, 120_000);
