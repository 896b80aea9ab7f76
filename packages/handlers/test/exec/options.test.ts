import { expect, onTestFinished, test } from 'vitest';
import exec from '../../src/exec/index.js';
import { isAllowed, optionsSchema } from '../../src/exec/options.js';

const allow = ['ps ax | wc -l', 'df -h *', 'tail /var/log/*.log'];

test.each(['ps ax | wc -l', 'df -h /', 'tail /var/log/nginx/a.b.log'])(
  '%j is allowed',
  (command) => {
    expect(isAllowed(command, allow)).toBe(true);
    expect(isAllowed(command, [])).toBe(false);
  },
);

test.each([
  'ps ax ; id',
  'df -h /;id',
  'df -h /\nid',
  'df -h $(id)',
  'df -h `id`',
  'df -h />x',
  'df -h / /tmp',
  'df -h --sync',
  'id;df -h /',
  'tail /var/log/../../x.log',
])('%j is refused', (command) => expect(isAllowed(command, allow)).toBe(false));

test('an executable with arguments is matched as the equivalent shell command line', () => {
  expect(isAllowed(['df', '-h', '/'], allow)).toBe(true);
  expect(isAllowed(['ps', 'ax', '|', 'wc', '-l'], allow)).toBe(false);
});

function pretendWindows(): void {
  const { platform } = process;
  Object.defineProperty(process, 'platform', { value: 'win32' });
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: platform }));
}

test('on Windows, a wildcard never matches a variable, flag or second argument', () => {
  pretendWindows();

  const words = ['cache', '%SECRET%', '/s', 'cache/s/q', 'a,b', 'a=b'];

  expect(words.filter((word) => isAllowed(`rd ${word}`, ['rd *']))).toEqual(['cache']);
});

test('on Windows, an executable with arguments is matched using Windows quoting', () => {
  pretendWindows();

  expect(isAllowed(['type', 'C:\\logs\\a.log'], ['type C:\\logs\\*'])).toBe(true);
  expect(isAllowed(['C:\\my app\\a.exe', 'x'], ['"C:\\my app\\a.exe" *'])).toBe(true);
  expect(isAllowed(['find', 'a" "b'], ['find "a" "b"'])).toBe(false);
});

test('the review notes that exec is a full shell, unless it has an allow list', () => {
  const notesFor = (options: object) =>
    exec.review?.(optionsSchema.parse(options), { isForOtherHost: false }).notes;

  expect(notesFor({})).toEqual([expect.stringMatching(/no 'allow' list.*the gossip key/)]);
  expect(notesFor({ allow })).toEqual([]);
  expect(notesFor({ allow: [] })).toEqual([]);
});
