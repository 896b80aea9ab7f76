import { testMember } from '@tserf/agent/testing';
import { expect, test } from 'vitest';
import { checkTemplate, renderTemplate } from '../../src/config-push/template.js';

const members = [
  testMember({ name: 'web-2', tags: { role: 'web' }, address: '10.0.0.2' }),
  testMember({ name: 'db-1', tags: { a: '80;', b: '80\nuser root', 'c"': '1', d: 'eu/1 a' } }),
  testMember({ name: 'web-4\nuser root', tags: { role: 'web' } }),
  testMember({ name: 'web-3', tags: { role: 'web' }, status: 'failed' }),
  testMember({ name: 'web-1', tags: { role: 'web' }, address: '10.0.0.1' }),
];
const { signal } = new AbortController();
const render = (text: string) =>
  renderTemplate('/a.conf', Buffer.from(text), {
    self: testMember({ name: 'lb-1' }),
    members: () => members,
    signal,
  });

test('lists the live members with a tag by name', async () => {
  const text = `{{ self.name }}:{% assign servers = members | where: "tags.role", "web" %}
{%- for server in servers %} {{ server.name }}={{ server.host }}{% endfor %}`;

  expect(await render(text)).toBe('lb-1: web-1=10.0.0.1 web-2=10.0.0.2');
});

test('a member cannot inject lines or statements through its tags', async () => {
  expect(await render('{{ members[0].tags | json }}')).toBe('{"d":"eu/1 a"}');
});

test("the node's own tags are also filtered", async () => {
  const self = testMember({ name: 'lb-1', tags: { a: '80\nuser root', b: '1' } });
  const cluster = { self, members: () => members, signal };

  expect(await renderTemplate('/a', Buffer.from('{{ self.tags | json }}'), cluster)).toBe(
    '{"b":"1"}',
  );
});

test.each([
  ['{% for member in members %}', 'not closed, line:1'],
  ['{{ nodes }}', "unknown variable 'nodes' (available: self, members)"],
  ['{{ members | sorted }}', 'undefined filter: sorted'],
  ['{% include "/etc/passwd" %}', 'Failed to lookup'],
  ['{% for i in (1..100000000) %}{% endfor %}', 'limit exceeded'],
])('%s is an error', async (text, message) => {
  await expect(render(text)).rejects.toThrow(message);
});

const check = (text: string | Buffer) =>
  checkTemplate('/a.conf', Buffer.from(text), {
    self: testMember({ name: 'lb-1' }),
    members: () => members,
    signal,
  });

test.each([
  ['{% for m in members %}{{ m.address | upcase }}{% endfor %}', "a member has no 'address'"],
  ['{{ members | map: "ip" | join }}', "a member has no 'ip' (available: name, host, tags)"],
  ['a\n{{ self.tags.zonee }}', /self.tags.zonee, line:2.*check its spelling/],
  ['{{ self.tags.prot | plus: 0 }}', 'self.tags.prot'],
  ['{{ members | where: "role", "web" | size }}', "a member has no 'role'"],
  ['{% for m in members %}{{ m.tags.role }}{% endfor %}', 'm.tags.role'],
])('%j cannot be pushed, but still renders if it was', async (text, message) => {
  await expect(check(text)).rejects.toThrow(message);
  await expect(render(text)).resolves.toBeTypeOf('string');
});

test('a tag that some members lack can be tested for, split, and given a default', async () => {
  const text = `{{ self.tags.role }}{{ self | json }}{% assign web = members | where: "tags.role", "web" %}
{% for m in members %}{% if m.tags.role %}{{ m.tags.role }}{% endif %}{{ m.tags.zone | default: "" }}
{% assign drained = m.tags.drain | split: "," %}{% endfor %}
{% capture all %}{{ members | map: "host" | join }}{% endcapture %}{{ all | split: " " | first }}
{{ members | sort: "tags.role" | reject: "tags.canary" | where_exp: "m", "m.tags.role == self.tags.role" | size }}`;

  await expect(check(text)).resolves.toBeUndefined();
});

test('a template in Latin-1 cannot be pushed', async () => {
  await expect(check(Buffer.from('a\nü', 'latin1'))).rejects.toThrow(
    '/a.conf: line 2 is not UTF-8',
  );
});

test('`self` has only the tags of the targets', async () => {
  const cluster = { self: testMember({ name: 'lb-1' }), members: () => members, signal };
  const checkFor = (name: string) =>
    checkTemplate('/a', Buffer.from('{{ self.tags.role }}'), cluster, { name });

  await expect(checkFor('web-1')).resolves.toBeUndefined();
  await expect(checkFor('db-1')).rejects.toThrow('self.tags.role');
});
