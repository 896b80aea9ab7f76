/*
 * The messages of a call (protocol/wire §10.6). Each direction has pipelines of its own:
 *
 *   caller                    responder
 *     call              →
 *                       ←     reply, or items and an end
 *     pull              →     for more items, or to learn whether the responder has lost the call
 *                       ←     ask, to learn whether the caller is still waiting
 *     wanted or cancel  →
 */

import { bool, type Codec, lossyText, messageStruct, optional, u32, uint } from './struct-codec.js';

/** Maximum size of a call's name and payload together. */
export const callLimitBytes = 60_000;

/** Maximum size of a call's `trace`. */
export const traceLimitBytes = 8_192;

/** The position in this list is sent on the wire. */
const outcomes = [
  'ok',
  'NO_RESPONDER',
  'REFUSED',
  'REMOTE_ERROR',
  'UNREACHABLE',
  'INVALID_INPUT',
  'coded',
] as const;

/**
 * How a call has ended. Unless it is `ok`, the payload of the reply is the reason as text. That of
 * `coded` starts with the responder's own code and a colon.
 */
export type Outcome = (typeof outcomes)[number];

type Payload = Uint8Array | undefined;

export type CallerMessage =
  | {
      readonly type: 'call';
      readonly id: number;
      readonly name: string;
      readonly timeoutMs: number;
      /**
       * The first `limit` of a stream, or 0 for a single response. It is undefined if the caller
       * knows no messages other than `call` and `reply`.
       */
      readonly limit: number | undefined;
      /** The headers of OpenTelemetry's propagators, as a JSON object. */
      readonly trace: string | undefined;
      readonly payload: Payload;
    }
  /** The responder may start an item while all earlier ones together weigh less than `limit`. */
  | { readonly type: 'pull'; readonly id: number; readonly limit: number }
  | { readonly type: 'cancel'; readonly id: number; readonly isExpired: boolean }
  | { readonly type: 'wanted'; readonly id: number };

export type ResponderMessage =
  | {
      readonly type: 'reply';
      readonly id: number;
      readonly outcome: Outcome;
      readonly payload: Payload;
    }
  | {
      readonly type: 'item';
      readonly id: number;
      readonly index: number;
      readonly payload: Payload;
    }
  /** `index` is the number of items. */
  | { readonly type: 'end'; readonly id: number; readonly index: number }
  | { readonly type: 'ask'; readonly id: number };

export type CallMessage = CallerMessage | ResponderMessage;

/** What a call or an item counts toward a limit. A small one costs more than its bytes. */
export function weightOf(payload: Payload): number {
  return 1_024 + (payload?.length ?? 0);
}

const count = uint(Number.MAX_SAFE_INTEGER);
const id = ['ID', count] as const;

/** An outcome from a later version counts as an error of the responder. */
const outcome: Codec<Outcome> = {
  zero: 'ok',
  write: (writer, value) => u32.write(writer, outcomes.indexOf(value)),
  read: (reader) => outcomes[u32.read(reader)] ?? 'REMOTE_ERROR',
};

/** The fields of each message. */
export const callCodecs: {
  readonly [Message in CallMessage as Message['type']]: Codec<Omit<Message, 'payload'>>;
} = {
  call: messageStruct('call', {
    id,
    name: ['Name', lossyText],
    timeoutMs: ['Timeout', count],
    limit: ['Limit', optional(count)],
    trace: ['Trace', optional(lossyText)],
  }),
  pull: messageStruct('pull', { id, limit: ['Limit', count] }),
  cancel: messageStruct('cancel', { id, isExpired: ['Expired', bool] }),
  wanted: messageStruct('wanted', { id }),
  reply: messageStruct('reply', { id, outcome: ['Outcome', outcome] }),
  item: messageStruct('item', { id, index: ['Index', count] }),
  end: messageStruct('end', { id, index: ['Index', count] }),
  ask: messageStruct('ask', { id }),
};
