import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { checkConfigFiles } from '../../../src/main/config/check-files.js';

/** Files with one error each, and the position and text of its message. */
const mistakes: Readonly<Record<string, string>> = {
  'bare-duration.yaml':
    '1:17: \'retry_interval\' must be a duration such as "30s", got the number 30',
  'comment.json': '1:1: JSON has no comments: remove it, or use a .yaml file',
  'duration-without-unit.yaml':
    '1:17: \'retry_interval\': time: missing unit in duration "30" (example: 30s)',
  'empty.json': '1:1: the file is empty',
  'event-handler.yaml':
    "3:5: Invalid event script: Event 'deploy' invoking './deploy.sh' (expected *, user, user:NAME, query, query:NAME, member-join, member-leave, member-failed, member-update or member-reap)",
  'event-size.json': '1:3: user event size limit exceeds limit of 9216 bytes',
  'facility.yaml':
    '2:1: Syslog setup failed: invalid syslog facility: LOCAL9 (choose one of KERN USER MAIL DAEMON AUTH SYSLOG LPR NEWS UUCP CRON AUTHPRIV FTP LOCAL0 LOCAL1 LOCAL2 LOCAL3 LOCAL4 LOCAL5 LOCAL6 LOCAL7)',
  'flag-as-key.json': "2:3: 'encrypt' is not a known key, did you mean 'encrypt_key'?",
  'handler-event.yaml':
    "3:9: 'handlers[0].on': unknown event 'deploy' (expected *, user, user:NAME, query, query:NAME, member-join, member-leave, member-failed, member-update or member-reap)",
  'handler-key.yaml': "4:5: 'handlers[0].time_out' is not a known key, did you mean 'timeout'?",
  'handler-option.yaml':
    "3:5: 'handlers[0].role' is not a known key (plugin options belong under 'with')",
  'handler-pattern.yaml':
    "4:14: 'handlers[0].where': invalid pattern role=web[: error parsing regexp: missing closing ]: `[`",
  'handler-plugin.yaml':
    "2:10: 'handlers[0].use': a handler cannot have both a script and a plugin",
  'key-size.json':
    '1:3: key size must be 16, 24 or 32 bytes, got 3 (a key must be 16, 24 or 32 bytes in base64; generate one with "tserf keygen")',
  'key-text.yaml':
    '1:1: Invalid encryption key: illegal base64 data at input byte 2 (a key must be 16, 24 or 32 bytes in base64; generate one with "tserf keygen")',
  'key-twice.yaml': "2:1: 'bind' is set twice",
  'keys-twice.yaml':
    '1:1: Encryption key not allowed while using a keyring (the keyring file already contains the keys, so remove encrypt_key)',
  'level.yaml':
    '1:1: Invalid log level: WARNING. Valid log levels are: [TRACE DEBUG INFO WARN ERR]',
  'list-for-tags.yaml': "1:7: 'tags' must be an object, got a list",
  'list.json': '1:1: the file must contain an object, got a list',
  'long-discover.yaml': `1:1: the cluster name '${'x'.repeat(58)}' cannot be used in a DNS name: use at most 57 bytes, without dots`,
  'long-label.yaml': "2:1: 'cluster' must be at most 255 bytes, got 256",
  'long-tags.json':
    '1:3: Encoded length of tags exceeds limit of 512 bytes (use fewer or shorter tags)',
  'mdns-alone.yaml': '2:3: mDNS interface specified without enabling mDNS discovery',
  'mdns-none.yaml': '2:29: Invalid mDNS configuration: both IPv4 and IPv6 are disabled',
  'negative-size.yaml': "1:1: 'query_size_limit' must not be negative: -1",
  'negative-time.yaml': "1:1: 'reconnect_timeout' must not be negative: -1h0m0s",
  'number-for-tag.json': "1:24: 'tags[version]' must be a string, got the number 1.10",
  'number-for-text.yaml': "1:7: 'bind' must be a string, got the number 7946",
  'old-key.json':
    "1:3: 'leave_on_interrupt' is not a known key, did you mean 'skip_leave_on_interrupt'?",
  'open-list.yaml': '2:1: "]" is missing above this line',
  'profile.yaml': '1:1: Unknown profile: LAN (choose lan, wan or local)',
  'protocol.yaml':
    "1:1: Protocol version '6' too high. Must be in range: [2, 5] (omit it to use the latest version)",
  'tabs.yaml': '2:1: indent with spaces, not with tabs',
  'tags-twice.yaml':
    "2:1: Tags config not allowed while using tag files (the tags file already contains the tags, so remove 'tags' and 'role')",
  'text-for-boolean.yaml': "1:21: 'leave_on_terminate' must be true or false, got a string",
  'text-for-list.yaml': "1:13: 'start_join' must be a list of strings, got a string",
  'text-for-number.json': "2:15: 'protocol' must be a number, got a string",
  'torn.json': '1:15: the closing quote is missing',
  'unknown-key.yaml': "2:1: 'nodename' is not a known key, did you mean 'node_name'?",
  'yaml-1.1.yaml':
    '2:1: %YAML 1.1 is not supported: remove the line or write %YAML 1.2 (note that YAML 1.2 reads yes, no and 010 differently)',
};

const dir = fileURLToPath(new URL('mistakes', import.meta.url));

test.each(Object.entries(mistakes))('%s: %s', async (name, problem) => {
  const file = join(dir, name);

  expect(await checkConfigFiles([file], { isForOtherHost: true })).toEqual([
    {
      file,
      problems: [`${file}:${problem}`],
      warnings: [],
      notes: [],
      unresolvedCount: 0,
      unchecked: [],
    },
  ]);
});

test('every file of the directory is tested', () => {
  expect(readdirSync(dir).sort()).toEqual(Object.keys(mistakes).sort());
});
