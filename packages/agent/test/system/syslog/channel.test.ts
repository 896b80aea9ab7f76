import { expect, test } from 'vitest';
import { oneLine } from '../../../src/system/syslog/channel.js';
import { facilities } from '../../../src/system/syslog/check-settings.js';
import { priority } from '../../../src/system/syslog/syslog.js';

test('control characters are replaced by their octal codes', () => {
  expect(oneLine('agent: output: a\tb\r\nc\u007f ü')).toBe('agent: output: a#011b#015#012c#177 ü');
});

test('overlong text is truncated at a character boundary', () => {
  const cut = oneLine('ü'.repeat(5_000));

  expect(cut).toBe(`${'ü'.repeat(4_000)}…`);
  expect(oneLine(`a${'ü'.repeat(5_000)}`)).toBe(`a${'ü'.repeat(3_999)}…`);
  expect(oneLine('x'.repeat(8_000))).toBe('x'.repeat(8_000));
});

test("priorities are Serf's: DEBUG is info, INFO is notice", () => {
  const levels = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERR'] as const;

  expect(levels.map((level) => priority('LOCAL0', level))).toEqual([135, 134, 133, 132, 131]);
  expect(priority('DAEMON', 'ERR')).toBe(27);
  expect(Object.keys(facilities)).toHaveLength(20);
});
