import { isOwnRequest } from '../cluster/calls/call-metrics.js';
import {
  decodePipelineMessages,
  encodeMessages,
  type PipelineMessage,
} from '../wire/pipeline-messages.js';
import { utf8Bytes } from '../wire/utf8.js';

/** Selects a response. Each field that is left out matches all. */
export interface ResponseFilter {
  /** The request's name, or its declaration. */
  readonly request?: string | { readonly name: string };
  /** The member that responds. */
  readonly from?: string;
  /** The member that has sent the request. */
  readonly to?: string;
}

const reason = utf8Bytes('the test has lost the response');

/** Watches the calls that reach each member's application, and takes responses out. */
export class LostResponses {
  readonly #rules: { readonly filter: ResponseFilter; readonly lost: () => void }[] = [];
  /** The names of the calls that have had no response yet, by their IDs. */
  readonly #names = new Map<number, string>();

  /** Resolves once a response has been lost. */
  loseNext(filter: ResponseFilter): Promise<void> {
    return new Promise((lost) => this.#rules.push({ filter, lost }));
  }

  /** Returns the content of a batch as its receiver should get it. */
  pass(content: Uint8Array, from: string, to: string): Uint8Array {
    const messages = decodePipelineMessages(content);
    const passed = messages.map((message) => this.#pass(message, from, to));
    const isSame = passed.every((message, index) => message === messages[index]);
    return isSame ? content : encodeMessages(passed).payload;
  }

  /** In place of a lost response, the caller gets what it would learn by asking a second later. */
  #pass(message: PipelineMessage, from: string, to: string): PipelineMessage {
    if (message.type === 'call' && !isOwnRequest(message.name))
      this.#names.set(message.id, message.name);
    if (message.type === 'cancel') this.#names.delete(message.id);
    if (message.type !== 'reply' && message.type !== 'item' && message.type !== 'end')
      return message;
    const name = this.#names.get(message.id);
    if (name === undefined) return message;
    const index = this.#rules.findIndex(({ filter }) => matches(filter, name, from, to));
    if (message.type !== 'item' || index !== -1) this.#names.delete(message.id);
    if (index === -1) return message;
    this.#rules.splice(index, 1)[0]?.lost();
    return { type: 'reply', id: message.id, outcome: 'UNREACHABLE', payload: reason };
  }
}

function matches(filter: ResponseFilter, name: string, from: string, to: string): boolean {
  const { request = name } = filter;
  const isNamed = (typeof request === 'string' ? request : request.name) === name;
  return isNamed && (filter.from ?? from) === from && (filter.to ?? to) === to;
}
