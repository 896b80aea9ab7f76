import { randomUUID } from 'node:crypto';
import type { HttpHost, Recorder } from '@tserf/agent/http';
import type { Query } from '@tserf/core';
import { selectTargets, targetedEvent } from '@tserf/core/internal';
import type { Run, SendRequest } from '../../api/schemas.js';

const limits = { kept: 3, answerCharacters: 16_000, allCharacters: 2_000_000 };

/**
 * Returns the name and filter of the query that carries a run. Events are sent as queries, so that
 * their targets acknowledge them.
 */
export function carrierOf(kind: Run['kind'], name: string) {
  if (kind === 'event') return targetedEvent(name);
  return { name: kind === 'ping' ? '_serf_ping' : name, filterTags: {} };
}

/** Sends queries and events, and times each ack and response. */
export class Runs {
  readonly #host: HttpHost;
  readonly #recorder: Recorder;
  /**
   * Finished runs, newest first. Responses are omitted, because only the sending client may see
   * them.
   */
  latest: Run[] = [];

  constructor(host: HttpHost, recorder: Recorder) {
    this.#host = host;
    this.#recorder = recorder;
  }

  /**
   * Resolves once the message has been sent. `run` is then updated until `over` resolves, and
   * `stop` closes it early.
   *
   * @throws {Error} With a message for the client, for example if no node is selected.
   */
  async start(kind: Run['kind'], request: SendRequest, by: string) {
    const { name, payload, to = {}, timeoutMs = 0 } = request;
    const { names: targets, filters } = await selectTargets(this.#host.members(), to);
    const carrier = carrierOf(kind, name);
    const filterTags = { ...filters.filterTags, ...carrier.filterTags };
    const run: Run = {
      id: randomUUID(),
      kind,
      name,
      from: this.#host.local.name,
      at: Date.now(),
      to,
      targets,
      confirmed: [],
      answers: [],
      isOver: false,
    };
    const bytes = payload ? Buffer.from(payload) : undefined;
    const options = { ...filters, filterTags, timeoutMs, requestAck: true };
    const arrivesHere = kind !== 'ping' && targets.includes(run.from);
    const stopSkipping = arrivesHere
      ? this.#recorder.skipArrival({ kind, name, payload: payload ?? '' })
      : undefined;
    const sentMs = performance.now();
    const sending = this.#host.query(carrier.name, bytes, options);
    const over = sending
      .then(async (query) => {
        await collect(run, query, sentMs);
        this.#remember(run, payload, by);
      })
      // The caller gets send failures through `sending`. Any later failure means that the agent is
      // shutting down.
      .catch(() => {})
      .finally(() => {
        run.isOver = true;
        stopSkipping?.();
      });
    const query = await sending;
    return { run, over, stop: () => query.close() };
  }

  #remember(run: Run, output: string | undefined, by: string): void {
    this.latest = [{ ...run, answers: [], isOver: true }, ...this.latest].slice(0, limits.kept);
    const { kind, name, at, to, targets, confirmed, answers } = run;
    if (kind === 'ping') return;
    const share = ({ length }: readonly unknown[]) => `${length} of ${targets.length}`;
    const facts = {
      To:
        Object.entries(to)
          .map((pair) => pair.join('='))
          .join(' ') || 'all nodes',
      'Confirmed by': share(confirmed),
      ...(kind === 'query' && { Answers: share(answers) }),
    };
    this.#recorder.add({ at, kind, type: 'sent', name, by, facts, output });
  }
}

async function collect(run: Run, query: Query, sentMs: number): Promise<void> {
  const unconfirmed = new Set(run.targets);
  const unanswered = new Set(run.kind === 'query' ? run.targets : []);
  const maxLength = Math.min(limits.answerCharacters, limits.allCharacters / run.targets.length);
  for await (const update of query) {
    const arrival = { node: update.from, ms: Number((performance.now() - sentMs).toFixed(2)) };
    // A response also counts as an ack, because the ack packet may have been lost.
    if (unconfirmed.delete(update.from)) run.confirmed.push(arrival);
    if (update.type === 'response' && unanswered.delete(update.from)) {
      const { text } = update;
      run.answers.push({
        ...arrival,
        text: text.length > maxLength ? `${text.slice(0, maxLength)}…` : text,
      });
    }
    if (unconfirmed.size + unanswered.size === 0) query.close();
  }
}
