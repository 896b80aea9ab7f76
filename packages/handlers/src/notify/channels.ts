import { printable, reasonOf, within, z } from '@tserf/agent/plugin';
import { type Message, type Notice, summaryOf } from './notices.js';
import { type Channel, RefusedError } from './notifier.js';
import { render, template } from './template.js';
import type { Post } from './webhooks.js';

/** Fits everywhere. */
const shortBytes = 500;

/** How long to wait for the text of an error. */
const textLimitMs = 2_000;

/** A shorter word in an address is hardly a secret. */
const secretLength = 5;

/** Posts messages to a URL. */
export function webhook(name: string, post: Post, node: string): Channel {
  const { url, headers = {}, plain, limit, isIncident = false, secret = '' } = post;
  const { host } = new URL(url);
  const secrets = [url.replace(/^\w+:/, '').replace(host, ' '), ...Object.values(headers), secret]
    .flatMap((text) => text.split(/[\s/?&=@]+/))
    .filter((word) => word.length >= secretLength)
    .sort((one, other) => other.length - one.length);
  /** Some errors and answers repeat the address or a header. */
  const withoutSecrets = (text: string) =>
    printable(secrets.reduce((rest, word) => rest.replaceAll(word, '…'), text).slice(0, 300));

  const send = async (message: Message, notice: Notice | undefined, signal: AbortSignal) => {
    const content = post.body({ ...message, node }, notice);
    const isText = typeof content === 'string';
    const response = await fetch(url, {
      method: 'POST',
      headers: { 'content-type': isText ? 'text/plain' : 'application/json', ...headers },
      body: isText ? content : JSON.stringify(content),
      // The message would not follow to the new address.
      redirect: 'manual',
      signal,
    }).catch((error) => {
      throw new Error(withoutSecrets(reasonOf(error)));
    });
    if (response.ok) return response.body?.cancel();
    // The status matters more than the text, which may never end. After invalid gzip, Node.js 20 waits for ever.
    const text = await within(textLimitMs, beginningOf(response), '').catch(() => '');
    const reason = withoutSecrets(`HTTP ${response.status} ${text}`.trim());
    const isFinal = response.status < 500 && response.status !== 408 && response.status !== 429;
    throw new (isFinal ? RefusedError : Error)(reason);
  };
  return {
    name: `${name} (${host})`,
    isIncident,
    async send(notices, { isShort = false, signal }) {
      const form = { limit: isShort ? shortBytes : limit, plain };
      if (!isIncident) return send(summaryOf(notices, form), undefined, signal);
      const news = notices.filter(({ isProblem }) => isProblem !== undefined);
      // The last of each subject.
      for (const notice of new Map(news.map((each) => [each.subject, each])).values())
        await send(summaryOf([notice], form), notice, signal);
    },
  };
}

async function beginningOf({ body }: Response): Promise<string> {
  const decoder = new TextDecoder();
  let text = '';
  for await (const chunk of body ?? []) {
    text += decoder.decode(chunk, { stream: true });
    if (text.length > 10_000) break;
  }
  return text;
}

export const mailOptions = z.strictObject({
  /** `smtp://USER:PASSWORD@HOST:PORT`, or `smtps://` for TLS from the start. */
  server: z.url({ protocol: /^smtps?$/, error: 'expected smtp://HOST or smtps://HOST' }),
  from: z.string().min(1),
  to: z.union([z.string().min(1), z.array(z.string().min(1)).min(1)]),
  subject: template.pipe(z.string()).default('{{ title }}'),
});

/** Sends each message as a mail. */
export function mail(
  { server, from, to, subject }: z.output<typeof mailOptions>,
  node: string,
): Channel {
  return {
    name: `mail (${new URL(server).host})`,
    isIncident: false,
    async send(notices, { isShort = false, signal }) {
      const { createTransport } = await import('nodemailer');
      const message = summaryOf(notices, { limit: isShort ? shortBytes : undefined });
      const text = `${message.text}\n\nSent by tserf on ${node}.\n`;
      try {
        await createTransport(server).sendMail({
          from,
          to,
          subject: String(render(subject, { ...message, node })),
          text,
          signal,
        });
      } catch (error) {
        const { responseCode = 0 } = error as { responseCode?: number };
        throw responseCode >= 500 ? new RefusedError(reasonOf(error), { cause: error }) : error;
      }
    },
  };
}
