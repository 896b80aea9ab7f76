import { headerName, headerValue } from '@tserf/agent/experimental';
import { httpUrl, z } from '@tserf/agent/plugin';
import type { IncidentChange } from './channel.js';
import type { Form } from './message.js';
import { render, template, type Variables } from './template.js';

/** Describes how to post messages to a service. */
export interface Post extends Form {
  readonly url: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Returns a string, or an object that is sent as JSON. */
  body(message: Variables, incident?: IncidentChange): unknown;
  /** The service gets one request for each incident that opens or closes, and no other messages. */
  readonly isIncident?: boolean;
  /** A secret that appears in the body. It is redacted from errors, as are `url` and `headers`. */
  readonly secret?: string;
  /** See `Channel.publicId`. */
  readonly publicId?: string | undefined;
}

const server = (byDefault: string) =>
  httpUrl.default(byDefault).transform((url) => url.replace(/\/+$/, ''));
const word = z.string().regex(/^\S+$/, 'expected a string without spaces');

/** The services that messages can be posted to, keyed by option name. */
export const webhooks = {
  slack: httpUrl
    .transform(
      (url): Post => ({
        url,
        body: ({ text }) => ({ text, mrkdwn: false, unfurl_links: false }),
        limit: 40_000,
        // The IDs of the workspace and the webhook, without the token that follows them.
        publicId: /\/services\/(T\w+\/B\w+)\/\w+$/.exec(url)?.[1],
        plain: (text) =>
          text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;'),
      }),
    )
    .describe('The URL of a Slack incoming webhook.'),
  discord: httpUrl
    .transform(
      (url): Post => ({
        // Without `wait`, Discord confirms even a message that it fails to save.
        url: withParameter(url, 'wait', 'true'),
        // This flag suppresses link previews.
        body: ({ text }) => ({ content: text, allowed_mentions: { parse: [] }, flags: 4 }),
        limit: 2_000,
        // The ID of the webhook. A query could select another thread, so it must have none.
        publicId: /\/webhooks\/(\d+)\/[\w-]+$/.exec(url)?.[1],
        plain: (text) => text.replace(/[\\*_~`|>#[\]()<:@]/g, '\\$&'),
      }),
    )
    .describe('The URL of a Discord webhook.'),
  telegram: z
    .strictObject({
      token: word.describe('The token of the bot.'),
      chat: z.union([z.int(), word]).describe('The ID of the chat.'),
      server: server('https://api.telegram.org').describe('The URL of the Bot API.'),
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
        // A token starts with the ID of its bot.
        publicId: `${/^\d+:/.exec(token)?.[0] ?? ''}${chat}`,
      }),
    )
    .describe('Sends messages through a Telegram bot.'),
  ntfy: z
    .strictObject({
      topic: word
        .refine((text) => !text.includes('/'), "must be only the name; a URL belongs in 'server'")
        .describe('The name of the topic. Anyone who knows it can read the messages.'),
      token: word.optional().describe('An access token.'),
      server: server('https://ntfy.sh').describe('The URL of the ntfy server.'),
    })
    .transform(
      ({ topic, token, server }): Post => ({
        url: server,
        headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
        // Omit a title that equals the text, or a phone would show the same line twice.
        body: ({ title, text }) => ({
          topic,
          title: title === text ? undefined : title,
          message: text,
        }),
        limit: 4_096,
        // The topic acts as a password, because anyone who knows it can read the messages.
        secret: topic,
      }),
    )
    .describe('Publishes messages to an ntfy topic.'),
  pagerduty: z
    .strictObject({
      key: word.describe('The routing key of the integration.'),
      server: server('https://events.pagerduty.com').describe(
        'The URL of the Events API, such as `https://events.eu.pagerduty.com`.',
      ),
    })
    .transform(
      ({ key, server }): Post => ({
        url: `${server}/v2/enqueue`,
        body: ({ text, node }, incident) => ({
          routing_key: key,
          event_action: incident?.action,
          dedup_key: ['tserf', incident?.cluster && `[${incident.cluster}]`, incident?.key]
            .filter(Boolean)
            .join(' ')
            .slice(0, 255),
          payload: { summary: text, source: node, severity: incident?.severity },
        }),
        limit: 1_024,
        isIncident: true,
        secret: key,
      }),
    )
    .describe('Opens and resolves a PagerDuty incident for each alert. Events are not sent.'),
  webhook: z
    .strictObject({
      url: httpUrl.describe(
        'The URL to post to. Credentials in the URL are sent using Basic authentication.',
      ),
      body: template
        .default({ text: '{{ text | escape_markdown }}' })
        .describe(
          'The request body: a string or any JSON value. Strings are Liquid templates with the variables `title`, `text` and `node`, and the filter `escape_markdown`.',
        ),
      headers: z
        .record(headerName, headerValue)
        .default({})
        .describe('Additional request headers, such as `Authorization`.'),
    })
    .transform(
      ({ url, headers, body }): Post => ({
        url,
        headers,
        body: (message) => render(body, message),
      }),
    )
    .describe('Posts messages to any URL. The default body works with Mattermost and Rocket.Chat.'),
};

function withParameter(text: string, name: string, value: string): string {
  const url = new URL(text);
  url.searchParams.set(name, value);
  return url.href;
}
