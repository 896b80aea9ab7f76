import { createHash } from 'node:crypto';
import { printable } from '@tserf/agent/plugin';
import type { UserEvent } from '@tserf/core';
import { groupBy } from '../../shared/group-by.js';
import { type Ledger, type LedgerData, sentNoticeLimit } from './ledger.js';
import type { Now, Periods } from './periods.js';
import { plainName } from './text.js';

/** Something that happened once and has no recovery, such as a user event. */
export interface Notice {
  /** The same on all nodes. */
  readonly id: string;
  /** Notices with the same topic share a line. */
  readonly topic: string;
  readonly text: string;
}

interface Waiting extends Notice {
  readonly idHash: string;
  readonly textHash: string;
  readonly received: Now;
}

/** Notices that are ready to be sent. */
export interface NoticeBatch {
  readonly ids: readonly string[];
  readonly lines: readonly string[];
  /** The records to add to the ledger once the notices are sent. */
  readonly records: LedgerData['notices'];
}

/** Beyond this, the oldest notices are dropped. Each one takes two ledger records. */
const waitingLimit = sentNoticeLimit / 2;

/**
 * A ledger record that predates a notice by more than this is assumed to belong to a different
 * event, because IDs repeat when a cluster restarts without snapshots.
 */
const sameNoticeMs = 600_000;

const textLimit = 500;

export function eventNotice({ name, text }: UserEvent, id: string): Notice {
  return { id, topic: `event ${plainName(name)}`, text: printable(text.slice(0, textLimit)) };
}

export function joinNotice(node: string): Notice {
  return { id: `join ${node}`, topic: 'joined', text: plainName(node) };
}

/** The notices that this node has received and that no node has sent yet. */
export class NoticeQueue {
  readonly #periods: Periods;
  #waiting: Waiting[] = [];

  constructor(periods: Periods) {
    this.#periods = periods;
  }

  add(notice: Notice, received: Now): void {
    const textHash = hashOf(`text ${notice.topic}: ${notice.text}`);
    this.#waiting.push({ ...notice, idHash: hashOf(`id ${notice.id}`), textHash, received });
    if (this.#waiting.length > waitingLimit) this.#waiting.shift();
  }

  /**
   * Returns the notices to send now. A text that was sent recently is held back until
   * `repeat_window` has passed, unless there is also a new text for the same topic.
   */
  due(ledger: Ledger, now: Now): NoticeBatch {
    this.#dropSent(ledger);
    const { groupWaitMs, repeatWindowMs } = this.#periods;
    const ready = this.#waiting.filter(({ textHash, received }) => {
      const sinceSentMs = now.wallMs - (ledger.noticeSentAtMs(textHash) ?? -Infinity);
      return (
        sinceSentMs >= repeatWindowMs || now.monotonicMs - received.monotonicMs >= repeatWindowMs
      );
    });
    const isDue = ready.some(
      ({ received }) => now.monotonicMs - received.monotonicMs >= groupWaitMs,
    );
    const topics = new Set(isDue ? ready.map(({ topic }) => topic) : []);
    return batchOf(
      this.#waiting.filter(({ topic }) => topics.has(topic)),
      now,
    );
  }

  /** Returns all pending notices, for an agent that is stopping. */
  all(ledger: Ledger, now: Now): NoticeBatch {
    this.#dropSent(ledger);
    return batchOf(this.#waiting, now);
  }

  /**
   * Removes a batch's notices from the queue, along with any duplicates (same ID) that have arrived
   * since.
   */
  remove({ ids }: NoticeBatch): void {
    const sent = new Set(ids);
    this.#waiting = this.#waiting.filter(({ id }) => !sent.has(id));
  }

  #dropSent(ledger: Ledger): void {
    this.#waiting = this.#waiting.filter(
      ({ idHash, received }) =>
        (ledger.noticeSentAtMs(idHash) ?? -Infinity) < received.wallMs - sameNoticeMs,
    );
  }
}

function batchOf(notices: readonly Waiting[], { wallMs }: Now): NoticeBatch {
  const hashes = new Set(notices.flatMap(({ idHash, textHash }) => [idHash, textHash]));
  return {
    ids: notices.map(({ id }) => id),
    lines: [...groupBy(notices, ({ topic }) => topic)].map(([topic, all]) => lineOf(topic, all)),
    records: [...hashes].map((hash) => [hash, wallMs]),
  };
}

/** Formats a topic's notices as `event backup: failed 25 times, done 25 times, last: done`. */
function lineOf(topic: string, notices: readonly Notice[]): string {
  if (notices.every(({ text }) => text === '')) return topic;
  const byText = groupBy(notices, ({ text }) => text);
  const parts = [...byText].map(([text, { length }]) =>
    length === 1 ? text : `${text} ${length} times`,
  );
  const isOrderLost = byText.size > 1 && notices.length > byText.size;
  return `${topic}: ${parts.join(', ')}${isOrderLost ? `, last: ${notices.at(-1)?.text}` : ''}`;
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('base64url').slice(0, 16);
}
