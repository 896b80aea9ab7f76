import { createHash } from 'node:crypto';
import { joinHostPort } from '../common/host-port.js';
import { printable } from '../common/printable.js';
import type { Endpoint } from '../wire/endpoint.js';
import type { Keyring } from '../wire/keyring.js';
import type { LogLine } from './log.js';

export interface KeyWatchParts {
  readonly keyring: Keyring;
  /** This node's own address. Messages from it are ignored. */
  readonly own: () => Endpoint;
  /** The member at an address, if one is known. */
  readonly nameAt: (from: Endpoint) => string | undefined;
  readonly log: (line: LogLine) => void;
}

/** Minimum interval between log lines. */
const lineIntervalMs = 60_000;

/**
 * Grace period for decryption failures, because some messages still use the old key during a
 * rotation. A node that can't decrypt anything for this long is considered isolated.
 */
const gracePeriodMs = 20_000;

/** How long a failure counts as recent. */
const recentMs = 600_000;

/** Maximum number of distinct senders tracked per log interval. */
const senderLimit = 256;

/**
 * Tracks messages that can't be decrypted. A node that missed a key rotation can't read any other
 * member's messages and appears to be the only one left. This class detects that and logs how to
 * fix it.
 */
export class KeyWatch {
  readonly #parts: KeyWatchParts;
  readonly #senders = new Set<string>();
  #failures = 0;
  #failuresSinceLine = 0;
  #firstFailureMs = 0;
  #lastFailureMs = Number.NEGATIVE_INFINITY;
  #lastOpenedMs = Number.NEGATIVE_INFINITY;
  #lastLineMs = Number.NEGATIVE_INFINITY;

  constructor(parts: KeyWatchParts) {
    this.#parts = parts;
  }

  /** The number of packets and streams that could not be decrypted. */
  get failures(): number {
    return this.#failures;
  }

  /** Whether this node receives messages but can decrypt none of them. */
  isIsolated(nowMs: number): boolean {
    const isRecent = nowMs - this.#lastFailureMs < recentMs;
    return isRecent && this.#lastOpenedMs < this.#lastFailureMs && this.#isPastGracePeriod(nowMs);
  }

  #isPastGracePeriod(nowMs: number): boolean {
    return nowMs - Math.max(this.#lastOpenedMs, this.#firstFailureMs) >= gracePeriodMs;
  }

  /** Records that a message from `from` was decrypted. */
  opened(from: Endpoint, nowMs: number): void {
    if (!this.#isOwn(from)) this.#lastOpenedMs = nowMs;
  }

  /** Records that a message from `from` could not be decrypted. */
  failed(from: Endpoint, nowMs: number): void {
    if (nowMs - this.#lastFailureMs >= recentMs) this.#firstFailureMs = nowMs;
    this.#lastFailureMs = nowMs;
    this.#failures += 1;
    this.#failuresSinceLine += 1;
    if (this.#senders.size < senderLimit) this.#senders.add(joinHostPort(from.host, from.port));
    const isSettled = nowMs - this.#firstFailureMs >= gracePeriodMs;
    if (!isSettled || nowMs - this.#lastLineMs < lineIntervalMs) return;
    this.#lastLineMs = nowMs;
    this.#report(from, this.isIsolated(nowMs));
    this.#failuresSinceLine = 0;
    this.#senders.clear();
  }

  #report(from: Endpoint, isIsolated: boolean): void {
    const others = this.#senders.size - 1;
    const more = others > 0 ? ` and ${others} more` : '';
    const senders = `${this.#sender(from)}${more}`;
    const [primary, ...rest] = this.#parts.keyring.keys.map(fingerprint);
    const keys =
      rest.length === 0
        ? `this node's only key is ${primary}`
        : `this node's keys are ${primary} (primary), ${rest.join(', ')}`;
    const count =
      this.#failuresSinceLine === 1 ? 'a message' : `${this.#failuresSinceLine} messages`;
    const advice = isIsolated
      ? 'This node cannot decrypt any messages and seems to have missed a key rotation. On this node, install and use the ' +
        'primary key of the other members'
      : 'If the sender belongs to this cluster, it seems to have missed a key rotation. On the sender, install and use ' +
        `this cluster's primary key`;
    this.#parts.log({
      level: 'ERR',
      text:
        `serf: cannot decrypt ${count} from ${senders}: no matching key (${keys}). ${advice} ` +
        "('tserf keys -install=KEY', then 'tserf keys -use=KEY'), and join again",
    });
  }

  #sender(from: Endpoint): string {
    const name = this.#parts.nameAt(from);
    const where = joinHostPort(from.host, from.port);
    return name === undefined ? where : `${printable(name)} (${where})`;
  }

  #isOwn(from: Endpoint): boolean {
    const own = this.#parts.own();
    return from.port === own.port && from.host === own.host;
  }
}

/**
 * Identifies a key without revealing it: `printf KEY | base64 -d | sha256sum` starts with the same
 * digits.
 */
function fingerprint(key: Uint8Array): string {
  return `sha256:${createHash('sha256').update(key).digest('hex').slice(0, 8)}`;
}
