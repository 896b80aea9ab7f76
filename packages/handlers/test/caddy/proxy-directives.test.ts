import { expect, test } from 'vitest';
import { proxyDirectives } from '../../src/caddy/proxy-directives.js';

test.each([
  ['transport http', 'transport http {\nkeepalive off\n}'],
  ['transport http { # slow\n  read_timeout 1m\n}', 'keepalive off\n  read_timeout 1m\n}'],
  ['lb_retries 2', 'lb_retry_match'],
  ['handle_response {\nreverse_proxy :81 {\nlb_retries 1\n}\n}', 'lb_retries 10'],
])('%j keeps the default %j', (given, kept) => {
  expect(proxyDirectives(3, given)).toContain(kept);
});

test.each([
  ['lb_policy ip_hash', 'round_robin'],
  ['lb_try_duration 30s', 'lb_retries'],
  ['transport http {\n  keepalive 1s\n}', 'keepalive off'],
  ['stream_close_delay 1m', 'TSERF_STREAM_CLOSE_DELAY'],
  ['transport fastcgi', 'transport http'],
])('%j replaces the default %j', (given, replaced) => {
  expect(proxyDirectives(3, given)).toContain(given);
  expect(proxyDirectives(3, given)).not.toContain(replaced);
});
