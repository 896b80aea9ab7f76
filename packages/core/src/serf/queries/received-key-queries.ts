import { encodeKeyText } from '../../wire/key-text.js';
import { type Keyring, KeyringError } from '../../wire/keyring.js';
import { encodeSerfMessage, readMessage } from '../../wire/serf-codec.js';
import { type KeyResponse, serfMessageType } from '../../wire/serf-messages.js';
import type { SerfContext } from '../context.js';
import type { KeyOperation, KeyringChangeId } from '../input.js';
import type { ReceivedQuery, Replies, ReplyTo } from './replies.js';

/** At this many keys, listings are truncated and crash Serf 0.9.4 agents. */
const manyKeys = 20;
/**
 * Maximum number of keys. The limit is needed because every key is tried on a packet that can't be
 * decrypted.
 */
const keyLimit = 256;
/** Serf's estimate of the bytes per key in a listing. The real size is larger. */
const bytesPerListedKey = 25;

/**
 * Maximum number of responses waiting for a keyring file write. Beyond that, responses are sent
 * without waiting.
 */
const unwrittenLimit = 64;

/** Accompanies a successful switch to a key that the node would not have after a restart. */
export const unsavedKeyMessage =
  'no keyring file, so a restart would restore the old key (configure the new key before then, or use a keyring file)';

type KeyChange = Exclude<KeyOperation, 'list'>;

export interface ReceivedKeyQueriesParts {
  /** An empty keyring means no encryption. */
  readonly keyring: Keyring;
  /** Whether the shell writes changed keys to a file and reports the result with `keyringSaved`. */
  readonly persistsKeys: boolean;
  readonly replies: Replies;
}

/** Changes or lists this node's keys at another member's request (protocol/serf §15.1). */
export class ReceivedKeyQueries {
  readonly #context: SerfContext;
  readonly #parts: ReceivedKeyQueriesParts;
  /** Queries that are waiting for their change to be written. */
  readonly #unwritten = new Map<KeyringChangeId, ReplyTo>();
  /** The primary key at startup, as text. */
  readonly #configuredKey: string | undefined;
  #lastChange: KeyringChangeId = 0;

  constructor(context: SerfContext, parts: ReceivedKeyQueriesParts) {
    this.#context = context;
    this.#parts = parts;
    [this.#configuredKey] = parts.keyring.keys.map(encodeKeyText);
  }

  answer(operation: KeyOperation, query: ReceivedQuery): void {
    if (operation === 'list') {
      const payload = this.#list(query);
      if (payload !== undefined) this.#parts.replies.respond(query, payload);
    } else {
      const response = this.#change(operation, query);
      if (response !== undefined) this.#respond(query, response);
    }
  }

  /** Sends the deferred response once the keyring file write has succeeded or failed. */
  saved(change: KeyringChangeId, error: string | undefined): void {
    const query = this.#unwritten.get(change);
    if (query === undefined) return;
    this.#unwritten.delete(change);
    this.#respond(query, responseOf(error === undefined, error));
  }

  #respond(query: ReplyTo, response: KeyResponse): void {
    this.#parts.replies.respond(query, encodeSerfMessage(response));
  }

  /** Returns `undefined` if the response is deferred until the new keys are written. */
  #change(operation: KeyChange, query: ReceivedQuery): KeyResponse | undefined {
    const { keyring, persistsKeys } = this.#parts;
    const { emit, options } = this.#context;
    const key = requestedKey(query.payload);
    if (key === undefined) return responseOf(false);
    if (!keyring.enabled) {
      return responseOf(false, 'No keyring to modify (encryption not enabled)');
    }
    const error = this.#apply(operation, key);
    emit({ type: 'report', code: 'keyChange', operation, from: query.sourceNode, error });
    if (error !== undefined) return responseOf(false, error);
    this.#lastChange += 1;
    const change = this.#lastChange;
    emit({ type: 'keyringChanged', keys: keyring.keys, change });
    if (!persistsKeys) {
      const isLostOnRestart = operation === 'use' && encodeKeyText(key) !== this.#configuredKey;
      return responseOf(
        true,
        isLostOnRestart && !options.disableKeyWarning ? unsavedKeyMessage : '',
      );
    }
    if (this.#unwritten.size >= unwrittenLimit) return responseOf(true);
    this.#unwritten.set(change, query);
    return undefined;
  }

  /** Returns why the keyring rejected the change, or `undefined` on success. */
  #apply(operation: KeyChange, key: Uint8Array): string | undefined {
    const { keyring } = this.#parts;
    try {
      if (operation === 'install') return this.#install(key);
      if (operation === 'use') keyring.use(key);
      else keyring.remove(key);
      return undefined;
    } catch (error) {
      if (!(error instanceof KeyringError)) throw error;
      return error.message;
    }
  }

  #install(key: Uint8Array): string | undefined {
    const { keyring } = this.#parts;
    const before = keyring.keys.length;
    if (before >= keyLimit && !keyring.has(key)) {
      return `the keyring is full: it has ${keyLimit} keys`;
    }
    keyring.add(key);
    const { length: count } = keyring.keys;
    if (count > before && count >= manyKeys) {
      this.#context.emit({ type: 'report', code: 'manyKeys', count });
    }
    return undefined;
  }

  #list(query: ReplyTo): Uint8Array | undefined {
    const { keyring, replies } = this.#parts;
    if (!keyring.enabled) {
      const error = 'Keyring is empty (encryption not enabled)';
      return encodeSerfMessage(responseOf(false, error));
    }
    const limit = this.#context.options.queryResponseSizeLimit;
    const keys = keyring.keys.map(encodeKeyText);
    const list = { ...responseOf(true), keys, primaryKey: keys[0] ?? '' };
    const fits = (payload: Uint8Array) => replies.encode(query, payload).length <= limit;
    const fitted = fittingKeyList(list, Math.floor(limit / bytesPerListedKey), fits);
    const shown = fitted?.shown ?? 0;
    const total = keys.length;
    if (shown < total) {
      this.#context.emit({ type: 'report', code: 'keyListTruncated', shown, total });
    }
    return fitted?.payload;
  }
}

/**
 * Encodes a response with the longest prefix of the key list that fits, which is how requesters
 * expect it to be truncated. Returns `undefined` if not even one key fits. `atMost` is the count
 * that Serf tries first when the full list is too long.
 */
export function fittingKeyList(
  list: KeyResponse & { readonly keys: readonly string[] },
  atMost: number,
  fits: (payload: Uint8Array) => boolean,
): { readonly payload: Uint8Array; readonly shown: number } | undefined {
  const total = list.keys.length;
  let payload = encodeSerfMessage(list);
  let shown = total;
  for (let next = Math.min(atMost, total); !fits(payload); next -= 1) {
    if (next <= 0) return undefined;
    const message = `truncated key list response, showing first ${next} of ${total} keys`;
    payload = encodeSerfMessage({ ...list, keys: list.keys.slice(0, next), message });
    shown = next;
  }
  return { payload, shown };
}

function responseOf(result: boolean, message = ''): KeyResponse {
  return { type: 'keyResponse', result, message, keys: undefined, primaryKey: '' };
}

/**
 * Decodes the key in a request. Serf ignores the request's type byte, and crashes on an empty
 * request (protocol/serf §24, 6).
 */
function requestedKey(payload: Uint8Array | undefined): Uint8Array | undefined {
  if (payload === undefined || payload.length === 0) return undefined;
  const body = payload.slice();
  body[0] = serfMessageType.keyRequest;
  const message = readMessage(body);
  return 'type' in message && message.type === 'keyRequest' ? message.key : undefined;
}
