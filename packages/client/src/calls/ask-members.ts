import type { Reply } from './send.js';

/** Options for {@link askMembers}. */
export interface AskMembersOptions {
  /**
   * How many times to ask a member that stays silent, either for all members or by name. A silent
   * member may have received the query, so use 1 unless it is safe to process it twice.
   */
  readonly tries: number | ((name: string) => number);
  /** The most members in one query. Their names count toward its size limit. Default: 64. */
  readonly batchSize?: number;
  /**
   * The most members to wait for at a time, because some of a thousand simultaneous replies would
   * be dropped. Default: 256.
   */
  readonly concurrency?: number;
  /**
   * Set this if `ask` ignores its names and reaches the whole cluster by gossip. All members are
   * then in one batch.
   */
  readonly isBroadcast?: boolean;
}

/** The result of {@link askMembers}. Each member is in one of the two, in the order of the names. */
export interface MemberReplies<Value> {
  /** The replies by member, including those that report an error. */
  readonly replies: ReadonlyMap<string, Value>;
  /** The members that did not reply. They may be slow or unreachable. */
  readonly silent: readonly string[];
}

/**
 * Asks the named members in batches, and asks the silent ones again.
 *
 * @param ask Sends the query to one batch, and yields replies until its timeout.
 * @throws What `ask` throws. Nothing more is sent after that.
 * @example
 * ```ts
 * const { replies, silent } = await askMembers(
 *   ['db-1', 'db-2'],
 *   (nodes) => client.ask(protocol.queries.size, { volume: 'db' }, { nodes }),
 *   { tries: 2 },
 * );
 * ```
 */
export async function askMembers<Value extends { readonly from: string }>(
  names: Iterable<string>,
  ask: (nodes: readonly string[]) => AsyncIterable<Value>,
  { tries, batchSize = 64, concurrency = 256, isBroadcast = false }: AskMembersOptions,
): Promise<MemberReplies<Value>> {
  const members = [...new Set(names)];
  const triesOf = typeof tries === 'number' ? () => tries : tries;
  const received = new Map<string, Value>();
  // Counting members instead of batches keeps a few silent members from holding up all the rest.
  const awaited = new Set<string>();
  const errors: unknown[] = [];
  let onProgress: (() => void) | undefined;

  async function askBatch(batch: readonly string[]): Promise<void> {
    for (const name of batch) awaited.add(name);
    try {
      for (let count = 0; errors.length === 0; count += 1) {
        const nodes = batch.filter((name) => awaited.has(name) && count < triesOf(name));
        if (nodes.length === 0) break;
        for await (const reply of ask(nodes)) {
          if (!nodes.includes(reply.from) || !awaited.delete(reply.from)) continue;
          received.set(reply.from, reply);
          onProgress?.();
        }
      }
    } catch (error) {
      errors.push(error);
    }
    for (const name of batch) awaited.delete(name);
    onProgress?.();
  }

  const batches: Promise<void>[] = [];
  const size = isBroadcast ? members.length : Math.max(1, Math.min(batchSize, concurrency));
  for (let start = 0; start < members.length; start += size) {
    while (awaited.size > 0 && awaited.size + size > concurrency)
      await new Promise<void>((resolve) => {
        onProgress = resolve;
      });
    batches.push(askBatch(members.slice(start, start + size)));
  }
  await Promise.all(batches);
  if (errors.length > 0) throw errors[0];

  const replies = members.flatMap((name) => received.get(name) ?? []);
  return {
    replies: new Map(replies.map((reply) => [reply.from, reply])),
    silent: members.filter((name) => !received.has(name)),
  };
}

/**
 * Separates the outputs of a declared query from the members whose output is unknown, because they
 * were silent or replied with an error. A member that lacks the plugin is in neither map.
 *
 * @returns `unknown` has the reason for each member. Escape it before you print it.
 */
export function outputsOf<Output>({ replies, silent }: MemberReplies<Reply<Output>>): {
  readonly outputs: ReadonlyMap<string, Output>;
  readonly unknown: ReadonlyMap<string, string>;
} {
  const outputs = new Map<string, Output>();
  const unknown = new Map(silent.map((name) => [name, 'no response']));
  for (const [name, reply] of replies) {
    if (reply.status === 'ok') outputs.set(name, reply.output);
    else if (reply.code !== 'NO_PLUGIN') unknown.set(name, reply.message);
  }
  return { outputs, unknown };
}
