import { expect, onTestFinished, test } from 'vitest';
import { isAllowed } from '../../src/exec/options.js';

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

test('an executable with arguments is matched as the line that a shell would need', () => {
  expect(isAllowed(['df', '-h', '/'], allow)).toBe(true);
  expect(isAllowed(['ps', 'ax', '|', 'wc', '-l'], allow)).toBe(false);
});

test('on Windows, a wildcard stands for no variable, flag or second argument', () => {
  const { platform } = process;
  Object.defineProperty(process, 'platform', { value: 'win32' });
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: platform }));

  const words = ['w3svc', '%SECRET%', '/y', 'a,b', 'a=b'];

  expect(words.filter((word) => isAllowed(`net stop ${word}`, ['net stop *']))).toEqual(['w3svc']);
});
