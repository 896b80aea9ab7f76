import { z } from '@tserf/agent/plugin';

/** A service's response to a message. */
export interface Reply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | undefined>>;
  /** The start of the body. */
  readonly text: string;
}

/** What a reply means. A `reason` may contain secrets. */
export type Verdict =
  | { readonly type: 'accepted' }
  | { readonly type: 'refused'; readonly reason: string }
  | { readonly type: 'retry'; readonly reason: string; readonly waitMs: number | undefined };

/** One wrong reply must not silence the alerts for longer than this. */
const waitLimitMs = 3_600_000;

/** How Slack and Telegram, Rocket.Chat, and DingTalk and WeCom report an error with status 200. */
const errorBody = z.union([
  z.object({ ok: z.literal(false) }),
  z.object({ success: z.literal(false) }),
  z.object({ errcode: z.number().refine((code) => code !== 0) }),
]);

/** How Discord, Telegram and Matrix ask for a pause. The output is in milliseconds. */
const inSeconds = z
  .object({ retry_after: z.number() })
  .transform((body) => body.retry_after * 1_000);
const waitBody = z.union([
  inSeconds,
  z.object({ parameters: inSeconds }).transform((body) => body.parameters),
  z.object({ retry_after_ms: z.number() }).transform((body) => body.retry_after_ms),
]);

/** @param mayBePage Whether the service may confirm a message with a web page, which no API does. */
export function verdictOf(
  { status, headers, text }: Reply,
  mayBePage: boolean,
  nowMs: number,
): Verdict {
  const body = parseJson(text);
  if (status < 300 && !mayBePage && /^\s*<(!doctype )?html/i.test(text))
    return { type: 'refused', reason: 'the URL leads to a web page, not to the API' };
  if (status < 300 && !errorBody.safeParse(body).success) return { type: 'accepted' };
  if (status >= 300 && status < 400) {
    const { location = '' } = headers;
    const target = URL.canParse(location) ? new URL(location).origin : 'another path';
    const reason = `HTTP ${status} redirects to ${target}, but tserf posts only to the configured URL`;
    return { type: 'refused', reason };
  }
  const reason = `HTTP ${status} ${text}`.trim();
  const askedMs = retryAfterMs(headers, nowMs) ?? waitBody.safeParse(body).data;
  if (askedMs !== undefined)
    return { type: 'retry', reason, waitMs: Math.min(Math.max(0, askedMs), waitLimitMs) };
  const isTemporary = status >= 500 || status === 408 || status === 429;
  return isTemporary ? { type: 'retry', reason, waitMs: undefined } : { type: 'refused', reason };
}

/** The header holds seconds, or a date by the server's clock (RFC 9110 §10.2.3). */
function retryAfterMs(
  { 'retry-after': value = '', date = '' }: Reply['headers'],
  nowMs: number,
): number | undefined {
  if (/^\d+(\.\d+)?$/.test(value)) return Number(value) * 1_000;
  const atMs = Date.parse(value);
  return Number.isNaN(atMs) ? undefined : atMs - (Date.parse(date) || nowMs);
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
