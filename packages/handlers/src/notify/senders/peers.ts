/*
 * The nodes with the same channel find each other and share their ledgers with one request:
 *
 *   → { state }   ← { state, and the ledger if the digests differ }
 *
 * The request's name identifies the channel, so a member with a different one has no responder. A
 * responder whose digest differs makes the same request in return. So ledgers only travel in
 * responses, which may be large.
 */

import { byCodePoint, readJson, validEntries } from '@tserf/agent/experimental';
import {
  type HandlerContext,
  type IncomingRequest,
  type InventoryNode,
  openEnum,
  RequestError,
  z,
} from '@tserf/agent/plugin';
import {
  entryLimit,
  type Ledger,
  type LedgerData,
  ledgerSchema,
  withoutFuture,
} from '../alerts/ledger.js';
import { byTurn, fitnesses, type Peer } from './turns.js';

const stateSchema = z.object({
  fitness: openEnum(fitnesses, 'starting'),
  isSending: z.boolean(),
  /** The hash of the node's ledger. */
  digest: z.string().max(64),
  /** Whether the channel has asked the node to wait. */
  isPaused: z.boolean().default(false),
});

const requestSchema = stateSchema.extend({ isInReturn: z.boolean() });
/** A peer with a newer version may have alerts about a type of subject that only it can send. */
const peerLedgerSchema = ledgerSchema.extend({
  entries: z
    .array(z.unknown())
    .max(entryLimit)
    .transform((entries) => validEntries(ledgerSchema.shape.entries.element, entries)),
});

const responseSchema = stateSchema.extend({ ledger: peerLedgerSchema.optional() });

type SyncResponse = SenderState & { readonly ledger: LedgerData | undefined };

type SenderState = z.output<typeof stateSchema>;

export interface PeersHost extends Pick<HandlerContext, 'members' | 'request'> {
  readonly node: string;
  /** The name under which the request is registered. */
  readonly requestName: string;
  state(): SenderState;
  readonly ledger: Ledger;
}

/** What this node knows about another member. */
type Contact =
  | { readonly type: 'peer'; readonly peer: Peer }
  /** The member did not respond to the first request. */
  | { readonly type: 'uncertain'; readonly askAgainMs: number }
  /** The member doesn't have this channel, or has repeatedly failed to say so. */
  | { readonly type: 'stranger'; readonly askAgainMs: number };

/** The number of peers that a node stays in contact with. It picks the highest-ranked ones. */
export const peerLimit = 4;

/** Maximum number of members that are contacted in the background at a time. */
const backgroundLimit = 8;

const requestLimitMs = 3_000;

/**
 * How often to check again whether a member has the channel. This is only a safety net, because a
 * node that adds the channel announces itself.
 */
const strangerMs = 600_000;

/** An unresponsive member is retried after this delay. */
const secondChanceMs = 10_000;

/** How long after this node's start a member's inventory entry may still be on its way. */
const startupMs = 30_000;

/** The other nodes that send to one channel. */
export class ChannelPeers {
  readonly #host: PeersHost;
  /** By member name. */
  readonly #contacts = new Map<string, Contact>();
  /** The members that are being contacted in the background. */
  readonly #inBackground = new Set<string>();
  readonly #startedMs = performance.now();
  /** The members that may run this plugin, as of the last search. */
  #possible: ReadonlySet<string> = new Set();

  constructor(host: PeersHost) {
    this.#host = host;
  }

  /** Returns the highest-ranked live peers. */
  first(): Peer[] {
    return this.#liveMembers()
      .flatMap((name) => {
        const contact = this.#contacts.get(name);
        return contact?.type === 'peer' ? [contact.peer] : [];
      })
      .sort(byTurn)
      .slice(0, peerLimit);
  }

  /**
   * Whether any member that has not been checked yet could turn out to be one of the peers that
   * `first` returns.
   */
  get isSearching(): boolean {
    return this.#candidates().some((name) => this.#contacts.get(name)?.type !== 'stranger');
  }

  /** Exchanges state and ledgers with the highest-ranked peers. Never rejects. */
  async sync(): Promise<void> {
    await Promise.all(this.first().map(({ name }) => this.#contact(name)));
  }

  /**
   * Asks the next few members that run this plugin whether they have the channel. It doesn't wait
   * for their responses.
   */
  search(inventory: readonly InventoryNode[]): void {
    const isStarting = performance.now() - this.#startedMs < startupMs;
    const possible = inventory.filter(({ plugins }) => plugins?.includes('notify') ?? isStarting);
    this.#possible = new Set(possible.map(({ name }) => name));
    const members = new Set(this.#host.members().map(({ name }) => name));
    for (const name of this.#contacts.keys()) if (!members.has(name)) this.#contacts.delete(name);
    const nowMs = performance.now();
    const askAgainMs = (name: string) => {
      const contact = this.#contacts.get(name);
      return contact === undefined || contact.type === 'peer' ? 0 : contact.askAgainMs;
    };
    const due = this.#candidates()
      .filter((name) => askAgainMs(name) <= nowMs)
      .sort((one, other) => askAgainMs(one) - askAgainMs(other) || byCodePoint(one, other));
    for (const name of due) this.#contactInBackground(name);
  }

  /** Responds to a request from any member. */
  respond({ from, text }: Pick<IncomingRequest, 'from' | 'text'>): SyncResponse | null {
    const { state, ledger, members } = this.#host;
    const request = readJson(requestSchema, text);
    if (request === undefined) return null;
    const own = state();
    const isInSync = own.digest === request.digest;
    if (members().some(({ name }) => name === from)) {
      this.#contacts.set(from, peerContact(from, request));
      if (!isInSync && !request.isInReturn) this.#contactInBackground(from, true);
    }
    return { ...own, ledger: isInSync ? undefined : ledger.toJSON() };
  }

  #liveMembers(): string[] {
    const { members, node } = this.#host;
    return members()
      .filter(({ name, status }) => status === 'alive' && name !== node)
      .map(({ name }) => name);
  }

  /**
   * Returns the live members that would rank in the top `peerLimit` peers if they had this channel
   * configured.
   */
  #candidates(): string[] {
    const last = this.first()[peerLimit - 1];
    return this.#liveMembers()
      .filter((name) => this.#possible.has(name) && this.#contacts.get(name)?.type !== 'peer')
      .filter((name) => last === undefined || byTurn({ name, fitness: 'ready' }, last) < 0);
  }

  #contactInBackground(name: string, isInReturn = false): void {
    // Allow extra slots when calling back a peer that contacted us, so that unresponsive members
    // can't hold up the fetch of that peer's ledger.
    const limit = isInReturn ? 2 * backgroundLimit : backgroundLimit;
    if (this.#inBackground.has(name) || this.#inBackground.size >= limit) return;
    this.#inBackground.add(name);
    void this.#contact(name, isInReturn).finally(() => this.#inBackground.delete(name));
  }

  async #contact(name: string, isInReturn = false): Promise<void> {
    const before = this.#contacts.get(name);
    const contact = await this.#exchange(name, isInReturn).catch((error) =>
      contactAfterError(before, error),
    );
    // If this attempt failed, don't overwrite a newer contact record that was created in the
    // meantime by a request from that member.
    if (contact.type === 'peer' && !contact.peer.isSilent) this.#contacts.set(name, contact);
    else if (this.#contacts.get(name) === before) this.#contacts.set(name, contact);
  }

  async #exchange(name: string, isInReturn: boolean): Promise<Contact> {
    const { request, requestName, state, ledger } = this.#host;
    const body = JSON.stringify({ ...state(), isInReturn });
    const { text } = await request(name, requestName, body, { timeoutMs: requestLimitMs });
    const response = readJson(responseSchema, text);
    if (response === undefined)
      return { type: 'stranger', askAgainMs: performance.now() + strangerMs };
    if (response.ledger !== undefined)
      ledger.merge(withoutFuture(response.ledger, Date.now()), Date.now());
    return peerContact(name, response);
  }
}

function peerContact(name: string, { fitness, isSending, isPaused }: SenderState): Contact {
  return { type: 'peer', peer: { name, fitness, isSending, isPaused, isSilent: false } };
}

function contactAfterError(before: Contact | undefined, error: unknown): Contact {
  const nowMs = performance.now();
  if (error instanceof RequestError && error.code === 'NO_RESPONDER') {
    // Retry soon after the first miss, because the member's plugin may still be starting.
    const waitMs = before?.type === 'stranger' ? strangerMs : secondChanceMs;
    return { type: 'stranger', askAgainMs: nowMs + waitMs };
  }
  if (before === undefined) return { type: 'uncertain', askAgainMs: nowMs + secondChanceMs };
  if (before.type !== 'peer') return { type: 'stranger', askAgainMs: nowMs + secondChanceMs };
  return { ...before, peer: { ...before.peer, isSending: false, isPaused: false, isSilent: true } };
}
