import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { webhook } from '../../src/notify/channels/post-channel.js';
import { webhooks } from '../../src/notify/channels/webhooks.js';

type Response = [status: number, body: string, headers?: Record<string, string>];

/** Sends one message to a server that gives these responses in turn. */
async function send(...responses: Response[]) {
  const server = createServer((_, response) => {
    const [status, body, headers] = responses.shift() ?? [500, ''];
    response.writeHead(status, headers).end(body);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/T0KEN`;
  const channel = webhook('slack', webhooks.slack.parse(url), 'self');
  return channel.send({ lines: ['a'], incidents: [] }, { signal: new AbortController().signal });
}

test.for<Response>([
  [200, 'ok', { 'content-type': 'text/html' }],
  [204, ''],
  [200, '{"ok":true}'],
  [200, '{"errcode":0}'],
])('%i %s confirms a message', async (response) => {
  await expect(send(response)).resolves.toBeUndefined();
});

test.for<[string, Response]>([
  ['invalid_auth', [200, '{"ok":false,"error":"invalid_auth"}']],
  ['no room', [200, '{"success":false,"error":"no room"}']],
  ['310000', [200, '{"errcode":310000}']],
  ['a web page', [200, '<!DOCTYPE html><title>Sign in</title>']],
  ['redirects to https://chat.example, but', [308, '', { location: 'https://chat.example/a' }]],
  ['channel_is_archived', [410, 'channel_is_archived']],
])('a refusal says: %s', async ([reason, response]) => {
  await expect(send(response)).rejects.toMatchObject({
    code: 'DENIED',
    message: expect.stringContaining(reason),
  });
});

const dateAt = (ms: number) => new Date(2e12 + ms).toUTCString();

test.for<[number, Response]>([
  [90_000, [429, 'rate_limited', { 'retry-after': '90' }]],
  [60_000, [503, '', { date: dateAt(0), 'retry-after': dateAt(60_000) }]],
  [64_500, [429, '{"retry_after":64.5,"global":false}']],
  [35_000, [429, '{"ok":false,"parameters":{"retry_after":35}}', { 'retry-after': 'soon' }]],
  [3_600_000, [429, '', { 'retry-after': '999999999' }]],
])('the wait is %i ms after %j', async ([waitMs, response]) => {
  await expect(send(response)).rejects.toMatchObject({ code: 'FAILED', waitMs });
});

test('a short wait is taken within the delivery, but only once', async () => {
  const limited: Response = [429, '{"retry_after":0.01}'];

  await expect(send(limited, [204, ''])).resolves.toBeUndefined();
  await expect(send(limited, limited, [204, ''])).rejects.toThrow('HTTP 429');
});
