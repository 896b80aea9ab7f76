import { expect, test } from 'vitest';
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
