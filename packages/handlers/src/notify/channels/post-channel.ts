import { unescape as percentDecode } from 'node:querystring';
import { httpRequest, printable, reasonOf, TserfError, within } from '@tserf/agent/plugin';
import { type Channel, type IncidentChange, shortBytes } from './channel.js';
import { type Message, messageOf } from './message.js';
import type { Post } from './webhooks.js';

/** How long to wait for the body of an error response. */
const textLimitMs = 2_000;

/**
 * Words in a URL that are shorter than this are not redacted, since they are unlikely to be
 * secrets.
 */
const secretLength = 5;

/** Posts messages to a URL. */
export function webhook(type: string, post: Post, node: string): Channel {
  const { url, headers = {}, plain, limit, isIncident = false, secret = '' } = post;
  const { host } = new URL(url);
  const secrets = [url.replace(/^\w+:/, '').replace(host, ' '), ...Object.values(headers), secret]
    .flatMap((text) => text.split(/[\s/?&=@]+/))
    .filter((word) => word.length >= secretLength)
    .concat(loginSecrets(new URL(url)))
    .sort((one, other) => other.length - one.length);
  /** Redacts secrets, because some errors and responses echo the URL or a header. */
  const withoutSecrets = (text: string) =>
    printable(secrets.reduce((rest, word) => rest.replaceAll(word, '…'), text).slice(0, 300));

  const send = async (message: Message, signal: AbortSignal, incident?: IncidentChange) => {
    const content = post.body({ ...message, node }, incident);
    const isText = typeof content === 'string';
    const response = await httpRequest(url, {
      method: 'POST',
      headers: { 'content-type': isText ? 'text/plain' : 'application/json', ...headers },
      body: isText ? content : JSON.stringify(content),
      // Following a redirect would drop the request body.
      redirects: 'none',
      signal,
    }).catch((error) => {
      throw new TserfError('UNREACHABLE', withoutSecrets(reasonOf(error)));
    });
    if (response.status >= 200 && response.status < 300) return response.close();
    // Limit the wait for the body. It may never finish, and the status code matters more.
    const text = await within(textLimitMs, readStart(response.body), '').catch(() => '');
    response.close();
    const reason = withoutSecrets(`HTTP ${response.status} ${text}`.trim());
    const isFinal = response.status < 500 && response.status !== 408 && response.status !== 429;
    throw new TserfError(isFinal ? 'DENIED' : 'FAILED', reason);
  };
  return {
    type,
    name: `${type} (${host})`,
    isIncident,
    publicId: post.publicId,
    async send({ lines, incidents }, { isShort = false, signal }) {
      const form = { limit: isShort ? shortBytes : limit, plain };
      if (!isIncident) return send(messageOf(lines, form), signal);
      for (const incident of incidents)
        await send(messageOf([incident.summary], form), signal, incident);
    },
  };
}

/** Returns a URL's password, and its credentials as encoded for Basic authentication. */
function loginSecrets({ username, password }: URL): string[] {
  if (username === '' && password === '') return [];
  const basic = Buffer.from(percentDecode(`${username}:${password}`)).toString('base64');
  return password === '' ? [basic] : [basic, percentDecode(password)];
}

async function readStart(body: AsyncIterable<Uint8Array>): Promise<string> {
  const decoder = new TextDecoder();
  let text = '';
  for await (const chunk of body) {
    text += decoder.decode(chunk, { stream: true });
    if (text.length > 10_000) break;
  }
  return text;
}
