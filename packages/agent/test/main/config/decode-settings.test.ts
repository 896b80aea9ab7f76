import { describe, expect, test } from 'vitest';
import type { Decoded } from '../../../src/config/config-files.js';
import type { SettingPath } from '../../../src/config/setting.js';
import { readSource } from '../../../src/config/yaml-source.js';
import type { Settings } from '../../../src/main/config/agent-config.js';
import { decodeSettings } from '../../../src/main/config/decode-settings.js';

const readJson = (text: string) => readSource(text, { isYaml: false });
const readYaml = (text: string) => readSource(text, { isYaml: true });

const json = (text: string): Decoded<Settings> => decodeSettings(readJson(text), { isYaml: false });
const yaml = (text: string): Decoded<Settings> => decodeSettings(readYaml(text), { isYaml: true });
const problems = (decoded: Decoded<Settings>): string[] =>
  (decoded.problems ?? []).map(({ text }) => text);

/** Every configuration key of Serf (protocol/agent §3). */
const everyKey = `{
  "node_name": "web-1", "role": "web", "disable_coordinates": false, "tags": { "dc": "east" },
  "tags_file": "/var/lib/serf/tags.json", "bind": "10.0.0.5:7946", "advertise": "198.51.100.5:7946",
  "interface": "eth0", "encrypt_key": "HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=",
  "keyring_file": "/var/lib/serf/keyring.json", "log_level": "info", "rpc_addr": "127.0.0.1:7373",
  "rpc_auth": "change-me", "protocol": 5, "replay_on_join": false, "query_response_size_limit": 1024,
  "query_size_limit": 1024, "user_event_size_limit": 512, "start_join": ["10.0.0.6", "10.0.0.7:7946"],
  "event_handlers": ["member-join=/etc/serf/members.sh", "/etc/serf/any.sh"], "profile": "lan",
  "snapshot_path": "/var/lib/serf/snapshot", "leave_on_terminate": true, "skip_leave_on_interrupt": false,
  "discover": "mycluster", "mdns": { "interface": "eth0", "disable_ipv4": false, "disable_ipv6": true },
  "reconnect_interval": "30s", "reconnect_timeout": "24h", "tombstone_timeout": "24h",
  "disable_name_resolution": false, "enable_syslog": false, "syslog_facility": "LOCAL0",
  "retry_join": ["seed.example.org"], "retry_max_attempts": 0, "retry_interval": "30s",
  "rejoin_after_leave": true, "enable_compression": true, "statsite_addr": "127.0.0.1:8125",
  "statsd_addr": "127.0.0.1:8125", "broadcast_timeout": "5s", "validate_node_names": false,
  "MsgpackUseNewTimeFormat": false
}`;

describe('a file that Serf accepts', () => {
  test('every Serf key has the same meaning in JSON and YAML', () => {
    const { settings } = json(everyKey);

    expect(Object.keys(settings ?? {})).toHaveLength(44);
    expect(settings).toMatchObject({ reconnect_interval: 30_000, tombstone_timeout: 86_400_000 });
    // JSON is valid YAML, and no string in this file looks like another type.
    expect(yaml(everyKey).settings).toEqual(settings);
  });

  test.each([
    ['null', {}],
    ['{}', {}],
    ['{"Node_Name":"a"}', { node_name: 'a' }],
    ['{"NODE_NAME":"a","Mdns":{"INTERFACE":"lo"}}', { node_name: 'a', 'mdns.interface': 'lo' }],
    ['{"MSGPACKUSENEWTIMEFORMAT":true}', { MsgpackUseNewTimeFormat: true }],
    ['{"node_name":null,"tags":null,"start_join":null,"mdns":null}', {}],
    ['{"protocol":4.9}', { protocol: 4 }],
    ['{"retry_max_attempts":-4.9}', { retry_max_attempts: -4 }],
    ['{"retry_interval":""}', { retry_interval: 0 }],
    ['{"tags":{"":"x","a b":"","n":null}}', { tags: { '': 'x', 'a b': '', n: '' } }],
    ['{"start_join":[null]}', { start_join: [''] }],
    ['{"bind":"a","bind":"b"}', { bind: 'b' }],
    ['{"cluster":"blue"}', { cluster: 'blue' }],
  ])('%s', (text, expected) => {
    const { settings } = json(text);

    expect(JSON.parse(JSON.stringify(settings))).toEqual(expected);
  });
});

describe('a file that Serf refuses', () => {
  test.each([
    ['[]', 'the file must contain an object, got a list'],
    ['"x"', 'the file must contain an object, got a string'],
    ['5', 'the file must contain an object, got the number 5'],
    ['{"node_name":5}', "'node_name' must be a string, got the number 5"],
    ['{"node_name":true}', "'node_name' must be a string, got true"],
    ['{"node_name":["a"]}', "'node_name' must be a string, got a list"],
    ['{"bind":{}}', "'bind' must be a string, got an object"],
    ['{"replay_on_join":"true"}', "'replay_on_join' must be true or false, got a string"],
    ['{"replay_on_join":1}', "'replay_on_join' must be true or false, got the number 1"],
    ['{"replay_on_join":0}', "'replay_on_join' must be true or false, got the number 0"],
    ['{"protocol":"4"}', "'protocol' must be a number, got a string"],
    ['{"protocol":true}', "'protocol' must be a number, got true"],
    ['{"protocol":1e30}', "'protocol' is out of range"],
    ['{"protocol":1e999}', "'protocol' must be a number, got the number 1e999"],
    ['{"start_join":"x"}', "'start_join' must be a list of strings, got a string"],
    ['{"start_join":["a",5]}', "'start_join[1]' must be a string, got the number 5"],
    ['{"tags":[]}', "'tags' must be an object, got a list"],
    ['{"tags":{"a":1}}', "'tags[a]' must be a string, got the number 1"],
    ['{"tags":{"a":true}}', "'tags[a]' must be a string, got true"],
    ['{"mdns":"x"}', "'mdns' must be an object, got a string"],
    ['{"mdns":{"disable_ipv4":1}}', "'mdns.disable_ipv4' must be true or false, got the number 1"],
    [
      '{"retry_interval":5}',
      '\'retry_interval\' must be a duration such as "30s", got the number 5',
    ],
    [
      '{"retry_interval":"5"}',
      '\'retry_interval\': time: missing unit in duration "5" (example: 30s)',
    ],
    [
      '{"leave_on_interrupt":true}',
      "'leave_on_interrupt' is not a known key, did you mean 'skip_leave_on_interrupt'?",
    ],
    ['{"mdns":{"foo":1}}', "'mdns.foo' is not a known key"],
    ['{"mdns":{"iface":"lo"}}', "'mdns.iface' is not a known key, did you mean 'interface'?"],
    ['{"-":5}', "'-' is not a known key"],
    ['{"__proto__":5}', "'__proto__' is not a known key"],
    ['{"constructor":5}', "'constructor' is not a known key"],
    ['{"Node_Name":"a","node_name":"b"}', "'Node_Name' sets 'node_name' a second time"],
  ])('%s', (text, problem) => {
    expect(problems(json(text))).toEqual([problem]);
  });

  test('all problems are reported in file order', () => {
    const text =
      '{\n "nope": 1,\n "bind": true,\n "bar": 2,\n "replay_on_join": 1,\n "retry_interval": "3 h"\n}';

    expect(problems(json(text))).toEqual([
      "'nope' is not a known key",
      "'bind' must be a string, got true",
      "'bar' is not a known key",
      "'replay_on_join' must be true or false, got the number 1",
      '\'retry_interval\': time: unknown unit " h" in duration "3 h" (example: 30s)',
    ]);
  });

  test('a problem has a position', () => {
    expect(json('{\n  "tags": {\n    "a": 1\n  }\n}').problems).toMatchObject([
      { at: { line: 3, column: 10 } },
    ]);
  });
});

describe('a YAML file', () => {
  test('takes tags, names and tokens as they are written', () => {
    const { settings } = yaml(
      'node_name: 007\ntags: {version: 1.10, mode: 0640, on: true, empty: "", none: null, home: ~}\nrpc_auth: 1_000\ncluster: 1e3',
    );

    expect(settings).toMatchObject({
      node_name: '007',
      tags: { version: '1.10', mode: '0640', on: 'true', empty: '', none: 'null', home: '~' },
      cluster: '1e3',
    });
  });

  test('is as strict as JSON everywhere else', () => {
    expect(problems(yaml('retry_interval: 30'))).toEqual([
      '\'retry_interval\' must be a duration such as "30s", got the number 30',
    ]);
    expect(problems(yaml('bind: 7946'))).toEqual(["'bind' must be a string, got the number 7946"]);
    expect(problems(yaml('leave_on_terminate: yes'))).toEqual([
      "'leave_on_terminate' must be true or false, got a string",
    ]);
    expect(problems(yaml('tags: {a: [1]}'))).toEqual([
      "'tags[a]' must be a string, got a list (put it in quotes)",
    ]);
  });

  test('may be empty', () => {
    expect(yaml('').settings).toEqual({});
    expect(yaml('# only a comment\n').settings).toEqual({});
  });
});

describe('handlers:', () => {
  const entry = (more: string) => `handlers: [{script: x, on: user, ${more}}]`;

  test('takes names and patterns as they are written', () => {
    expect(yaml(entry('name: 007, where: {version: 1.10, on: yes}')).settings?.handlers).toEqual([
      { script: 'x', on: 'user', name: '007', where: { version: '1.10', on: 'yes' } },
    ]);
  });

  test.each([
    ['handlers: {}', "'handlers' must be a list, got an object"],
    ['handlers: [x]', "'handlers[0]' must be an object, got a string"],
    [
      'handlers: [{on: user}]',
      "'handlers[0].script' is missing: a handler needs either a script or",
    ],
    [
      'handlers: [{script: x, on: 5}]',
      "'handlers[0].on' must be a string or a list, got the number 5",
    ],
    [
      'handlers: [{script: x, on: deploy}]',
      "'handlers[0].on': unknown event 'deploy' (expected *, ",
    ],
    [
      'handlers: [{script: x, on: [user, deploy]}]',
      "'handlers[0].on[1]': unknown event 'deploy' (expected *, ",
    ],
    ['plugins: []', "'plugins' is not a known key, did you mean 'handlers'?"],
    [
      'handlers: [{use: x, options: {}}]',
      "'handlers[0].options' is not a known key, did you mean 'with'?",
    ],
    [
      'handlers: [{script: x, on: "user:a,query:b"}]',
      "'handlers[0].on': 'user:a,query:b' is read as one event (for several, write a list, such as [user:a, query:b])",
    ],
    [
      'handlers: [{script: x, on: "user:a user:b"}]',
      "'handlers[0].on': 'user:a user:b' is read as one event",
    ],
    [
      'handlers: [{script: x, on: "member-join, user"}]',
      "'handlers[0].on': 'member-join, user' is read as one event",
    ],
    ['handlers: [{script: x, on: "user:*"}]', "'handlers[0].on': 'user:*' has a wildcard"],
    ['handlers: [{script: x, on: "user: a"}]', "'handlers[0].on': 'user: a' has a space"],
    [entry('permissions: ["event:a,tags"]'), "'handlers[0].permissions[0]' must be one permission"],
    [entry('concurrency: 0'), "'handlers[0].concurrency' must be at least 1"],
    [entry('queue: 1.5'), "'handlers[0].queue' must be a whole number, got the number 1.5"],
    [
      entry('timeout: 5'),
      '\'handlers[0].timeout\' must be a duration such as "30s", got the number 5',
    ],
    [entry('timout: 5s'), "'handlers[0].timout' is not a known key, did you mean 'timeout'?"],
    [
      entry('retry: {atempts: 1}'),
      "'handlers[0].retry.atempts' is not a known key, did you mean 'attempts'?",
    ],
    [
      'handlers: [{script: ./x.sh}]',
      "'handlers[0].on' is missing: specify an event (*, user, user:NAME",
    ],
    [
      'handlers: [{script: ./x.sh, on: user, with: {a: 1}}]',
      "'handlers[0].with': only plugins have options",
    ],
  ])('%s', (text, problem) => {
    expect(problems(yaml(text))).toContainEqual(expect.stringContaining(problem));
  });
});

test('every value has a position, including list items and tags', () => {
  const decoded = yaml('bind: a\nstart_join:\n  - x\n  - y\nTags:\n  role: web\n');

  const placeOf = (path: SettingPath) => decoded.find(path).at;
  expect(placeOf(['bind'])).toEqual({ line: 1, column: 1 });
  expect(placeOf(['start_join', '1'])).toEqual({ line: 4, column: 5 });
  expect(placeOf(['tags', 'role'])).toEqual({ line: 6, column: 3 });
});

test('a tag called __proto__ is refused', () => {
  expect(problems(json('{"tags":{"__proto__":"x"}}'))).toEqual([
    "'tags' must not contain the name '__proto__'",
  ]);
});
