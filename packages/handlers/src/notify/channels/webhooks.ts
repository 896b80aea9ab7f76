import { z } from '@tserf/agent/plugin';
import type { IncidentChange } from './channel.js';
import type { Form } from './message.js';
import { render, template, type Variables } from './template.js';

/** How a service takes messages. */
export interface Post extends Form {
  readonly url: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** A text, or an object that is sent as JSON. */
  body(message: Variables, incident?: IncidentChange): unknown;
  /** The service gets one request for each incident that opens or closes, and no other messages. */
  readonly isIncident?: boolean;
  /** A secret in the body. Errors never contain it, nor what is in `url` and `headers`. */
  readonly secret?: string;
}

const address = z.url({ protocol: /^https?$/, error: 'expected an http or https address' });
const server = (byDefault: string) =>
  address.default(byDefault).transform((url) => url.replace(/\/+$/, ''));
const word = z.string().regex(/^\S+$/, 'expected a text without spaces');

/** The services that messages can be posted to, by the name of their option. */
export const webhooks = {
  slack: address.transform(
    (url): Post => ({
      url,
      body: ({ text }) => ({ text, mrkdwn: false, unfurl_links: false }),
      limit: 40_000,
      plain: (text) =>
        text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;'),
    }),
  ),
  discord: address.transform(
    (url): Post => ({
      url,
      // The flag turns off previews of links.
      body: ({ text }) => ({ content: text, allowed_mentions: { parse: [] }, flags: 4 }),
      limit: 2_000,
      plain: (text) => text.replace(/[\\*_~`|>#[\]()<:@]/g, '\\$&'),
    }),
  ),
  telegram: z
    .strictObject({
      token: word,
      chat: z.union([z.int(), word]),
      server: server('https://api.telegram.org'),
    })
    .transform(
      ({ token, chat, server }): Post => ({
        url: `${server}/bot${token}/sendMessage`,
        body: ({ text }) => ({
          chat_id: chat,
          text,
          link_preview_options: { is_disabled: true },
        }),
        limit: 4_096,
      }),
    ),
  ntfy: z
    .strictObject({ topic: word, token: word.optional(), server: server('https://ntfy.sh') })
    .transform(
      ({ topic, token, server }): Post => ({
        url: server,
        headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
        // A phone would show the same line twice.
        body: ({ title, text }) => ({
          topic,
          title: title === text ? undefined : title,
          message: text,
        }),
        limit: 4_096,
        // The topic works like a password: it is enough to read the messages.
        secret: topic,
      }),
    ),
  pagerduty: z
    .strictObject({ key: word, server: server('https://events.pagerduty.com') })
    .transform(
      ({ key, server }): Post => ({
        url: `${server}/v2/enqueue`,
        body: ({ text, node }, incident) => ({
          routing_key: key,
          event_action: incident?.action,
          dedup_key: `tserf ${incident?.key}`.slice(0, 255),
          payload: { summary: text, source: node, severity: incident?.severity },
        }),
        limit: 1_024,
        isIncident: true,
        secret: key,
      }),
    ),
  webhook: z
    .strictObject({
      url: address,
      /** The default is what Mattermost, Rocket.Chat and others expect. */
      body: template.default({ text: '{{ text }}' }),
      headers: z.record(z.string(), z.string()).default({}),
    })
    .transform(
      ({ url, headers, body }): Post => ({
        url,
        headers,
        body: (message) => render(body, message),
      }),
    ),
};
