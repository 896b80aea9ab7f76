import { bodyDigest } from '@tserf/client/protocol';
import type { AuditEntry, Operators } from '@tserf/signing';
import { type Authorization, failure, type IncomingCall, type Outcome } from './calls.js';

/** Checks the signed command of one declared call, and writes its outcome to the audit log. */
export class SignedCall {
  readonly #operators: Operators | undefined;
  readonly #plugin: string;
  readonly #action: string;
  readonly #call: IncomingCall;
  #accepted: Omit<AuditEntry, 'result'> | undefined;

  constructor(
    operators: Operators | undefined,
    plugin: string,
    action: string,
    call: IncomingCall,
  ) {
    this.#operators = operators;
    this.#plugin = plugin;
    this.#action = action;
    this.#call = call;
  }

  async authorize(resource: string): Promise<Authorization> {
    if (this.#operators === undefined)
      return failure('REFUSED', "this node has no 'operators' setting");
    const { kind, name, handler, signedCommand: text } = this.#call;
    const subject = { action: this.#action, resource };
    const { refusal, signer, key } = await this.#operators.accept(text, {
      ...subject,
      check: ({ inputSha256 }) =>
        inputSha256 === bodyDigest({ kind, plugin: this.#plugin, handler, name }, this.#call)
          ? undefined
          : 'the handler or the input does not match the signature',
    });
    if (refusal !== undefined) return failure('REFUSED', refusal);
    this.#accepted = { ...subject, text, signer, key };
    return { status: 'accepted', signer };
  }

  /**
   * Writes the outcome to the audit log. Does nothing for a rejected call, which has already been
   * logged.
   */
  async record(outcome: Outcome): Promise<void> {
    if (this.#accepted === undefined) return;
    await this.#operators?.record(
      outcome.status === 'ok'
        ? { ...this.#accepted, result: 'succeeded' }
        : { ...this.#accepted, result: 'failed', reason: outcome.message },
    );
  }
}
