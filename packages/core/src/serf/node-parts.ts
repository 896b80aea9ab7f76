import type { SwimNotice } from '../swim/output.js';
import type { Random } from '../swim/random.js';
import { Keyring } from '../wire/keyring.js';
import { BroadcastQueues } from './broadcast-queues.js';
import { SerfContext } from './context.js';
import { Fitness } from './fitness.js';
import { Healing } from './healing/healing.js';
import { Returns } from './healing/returns.js';
import { Intents } from './intents.js';
import { Leaves } from './leaves.js';
import { MemberCoordinates } from './member-coordinates.js';
import { Members } from './members.js';
import { MessageRouter } from './message-router.js';
import { MissedEvents } from './missed-events.js';
import type { SerfOptions } from './options.js';
import type { SerfOutput } from './output.js';
import { OwnTags } from './own-tags.js';
import { NameConflicts } from './queries/name-conflicts.js';
import { ReceivedKeyQueries } from './queries/received-key-queries.js';
import { ReceivedQueries } from './queries/received-queries.js';
import { Replies } from './queries/replies.js';
import { SentKeyQueries } from './queries/sent-key-queries.js';
import { SentQueries } from './queries/sent-queries.js';
import type { RestoredState } from './snapshot/restored-state.js';
import { Spreader } from './spreading/spreader.js';
import { StateExchange } from './state-exchange.js';
import { UserEvents } from './user-events.js';
import { CrashWatch } from './watching/crash-watch.js';

export interface NodeSetup {
  /** The state restored from a snapshot. Events from before the restart aren't delivered again. */
  readonly restored: RestoredState | undefined;
  /** The encryption keys, primary first. Empty means no encryption. */
  readonly keys: readonly Uint8Array[];
  /**
   * Whether the shell writes changed keys to a keyring file and reports the result with
   * `keyringSaved`.
   */
  readonly persistsKeys: boolean;
}

/** Creates a node's components and wires them together. */
export class NodeParts {
  readonly context: SerfContext;
  readonly queues: BroadcastQueues;
  readonly spreader: Spreader;
  readonly members: Members;
  readonly intents: Intents;
  readonly events: UserEvents;
  readonly missedEvents: MissedEvents;
  readonly receivedQueries: ReceivedQueries;
  readonly sentQueries: SentQueries;
  readonly receivedKeyQueries: ReceivedKeyQueries;
  readonly sentKeyQueries: SentKeyQueries;
  readonly conflicts: NameConflicts;
  readonly replies: Replies;
  readonly leaves: Leaves;
  readonly coordinates: MemberCoordinates;
  readonly healing: Healing;
  readonly returns: Returns;
  readonly crashWatch: CrashWatch;
  readonly router: MessageRouter;
  readonly exchange: StateExchange;
  readonly tags: OwnTags;
  readonly fitness: Fitness;

  constructor(
    options: SerfOptions,
    random: Random,
    { restored, keys, persistsKeys }: NodeSetup,
    handleNotice: (notice: SwimNotice) => void,
  ) {
    const hooks = {
      nodeMeta: () => this.tags.meta(),
      broadcasts: (_overheadBytes: number, limitBytes: number, isProbe: boolean) =>
        this.spreader.fill(limitBytes, isProbe),
      oversizedBroadcasts: () => this.spreader.oversized(),
      localState: (isJoin: boolean) => this.exchange.localState(isJoin),
      ackPayload: () => this.coordinates.payload,
    };
    const observe = (output: SerfOutput) => this.#observe(output);
    const context = new SerfContext(options, random, hooks, { notice: handleNotice, observe });
    const queues = new BroadcastQueues(options);
    const members = new Members(
      {
        ...options,
        self: context.self,
        memberLimit: options.swim.memberLimit,
        recentIntentLimit: options.swim.memberLimit,
      },
      context.emit,
      (name) => this.healing.nonMemberLeft(name),
    );
    const intents = new Intents(context, members, queues.intents);
    const events = new UserEvents(context, queues.events);
    const replies = new Replies(context, {
      isUnfragmented: (message) => queues.isUnfragmented(message),
      members,
      deliver: (response) => this.sentQueries.receive(response),
      receive: (body) => this.router.receive(body),
    });

    this.context = context;
    this.queues = queues;
    this.spreader = new Spreader(context, queues);
    this.members = members;
    this.intents = intents;
    this.events = events;
    this.missedEvents = new MissedEvents(context, events);
    this.tags = new OwnTags(context);
    this.fitness = new Fitness(context, this.tags);
    this.replies = replies;
    this.coordinates = new MemberCoordinates(context, restored?.coordinate);
    this.returns = new Returns(context, members);
    this.healing = new Healing(context, members, this.returns);
    this.crashWatch = new CrashWatch(context);
    this.receivedKeyQueries = new ReceivedKeyQueries(context, {
      keyring: new Keyring(keys, keys[0]),
      persistsKeys,
      replies,
    });
    this.conflicts = new NameConflicts(context, {
      members,
      replies,
      queries: () => this.sentQueries,
    });
    const received = new ReceivedQueries(context, {
      tags: () => this.tags.tags,
      replies,
      keys: this.receivedKeyQueries,
      conflicts: this.conflicts,
    });
    const sent = new SentQueries(context, { members, queue: queues.queries, received });
    this.receivedQueries = received;
    this.sentQueries = sent;
    this.sentKeyQueries = new SentKeyQueries(context, sent);
    this.exchange = new StateExchange(context, { members, intents, events, queries: received });
    const routes = {
      queues,
      intents,
      events,
      received,
      sent,
      replies,
      crashWatch: this.crashWatch,
    };
    this.router = new MessageRouter(context, routes);
    this.leaves = new Leaves(context, { members, intents, queue: queues.intents });

    // A status time of 0 means "never", so the clocks start at 1.
    for (const clock of [intents.clock, events.seen.clock, received.seen.clock]) clock.increment();
    if (restored !== undefined) this.#restore(restored);
  }

  /**
   * Restores the state from a snapshot, which stores the times of the latest messages, or 0 if
   * there were none (protocol/serf §6).
   */
  #restore({ clock, eventClock, queryClock, peers }: RestoredState): void {
    this.intents.clock.catchUp(clock);
    this.events.seen.clock.catchUp(eventClock);
    this.receivedQueries.seen.clock.catchUp(queryClock);
    this.events.seen.ignoreBefore(eventClock + 1);
    this.receivedQueries.seen.ignoreBefore(queryClock + 1);
    this.healing.restore(peers);
  }

  #observe(output: SerfOutput): void {
    if (output.type === 'memberForgotten') this.coordinates.forget(output.name);
    this.healing.observe(output);
  }
}
