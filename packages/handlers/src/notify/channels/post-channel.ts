import { unescape as percentDecode } from 'node:querystring';
import { pause, reasonOf, within } from '@tserf/agent/experimental';
import { httpRequest, printable, TserfError } from '@tserf/agent/plugin';
import { type Channel, type IncidentChange, RetryLaterError, shortBytes } from './channel.js';
import { type Message, messageOf } from './message.js';
import { verdictOf } from './reply.js';
import type { Post } from './webhooks.js';

/** How long to wait for the body of a response. */
const textLimitMs = 2_000;

/** A pause up to this long is taken within the delivery, instead of failing it. */
const shortWaitMs = 5_000;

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

  const attempt = async (message: Message, signal: AbortSignal, incident?: IncidentChange) => {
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
    // Limit the wait for the body. It may never finish, and the status code matters more.
    const text = await within(textLimitMs, readStart(response.body), '').catch(() => '');
    response.close();
    const reply = { status: response.status, headers: response.headers, text };
    return verdictOf(reply, type === 'webhook', Date.now());
  };
  const send = async (
    message: Message,
    signal: AbortSignal,
    incident?: IncidentChange,
  ): Promise<undefined> => {
    let verdict = await attempt(message, signal, incident);
    if (verdict.type === 'retry' && verdict.waitMs !== undefined && verdict.waitMs <= shortWaitMs) {
      await pause(verdict.waitMs, signal);
      verdict = await attempt(message, signal, incident);
    }
    if (verdict.type === 'accepted') return;
    const reason = withoutSecrets(verdict.reason);
    if (verdict.type === 'refused') throw new TserfError('DENIED', reason);
    if (verdict.waitMs === undefined) throw new TserfError('FAILED', reason);
    throw new RetryLaterError(reason, verdict.waitMs);
  };
  return {
    type,
    name: `${type} (${host})`,
    isIncident,
    publicId: post.publicId,
    async send({ lines, incidents, cluster }, { isShort = false, signal }) {
      const form = { limit: isShort ? shortBytes : limit, plain, cluster };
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
