import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { readStatus } from './cli.ts';
import { type Address, domain, type Site } from './site.ts';
import {
  entrance,
  type PlayedEpisode,
  type StatusSample,
  type Timeline,
  type Visit,
} from './timeline.ts';

const intervalsMs = { balancer: 100, server: 250, status: 1_000 };

/** A visitor gives up after this long, and never retries. */
const patienceMs = 10_000;

/** Keeps visiting the balancer and each server, and runs `tserf status` on each agent in turn. */
export class Recorder implements Timeline {
  readonly servers: readonly string[];
  readonly balancer: string;
  readonly episodes: PlayedEpisode[] = [];
  readonly visits: Visit[] = [];
  readonly statuses: StatusSample[] = [];
  readonly #site: Site;
  readonly #timers: NodeJS.Timeout[] = [];
  readonly #pending = new Set<Promise<void>>();
  /** The agents that have yet to answer. More questions would only swamp a slow one. */
  readonly #asked = new Set<string>();
  #turn = 0;

  constructor(site: Site) {
    this.#site = site;
    this.servers = site.servers;
    this.balancer = site.balancer;
  }

  start(): void {
    this.#repeat(intervalsMs.balancer, () => this.#visitEntrance());
    for (const node of this.servers)
      this.#repeat(intervalsMs.server, () => this.#visitServer(node));
    this.#repeat(intervalsMs.status, () => this.#sampleStatus());
  }

  /** Waits for the requests in flight. Returns a time up to which the record is complete. */
  async flush(): Promise<number> {
    const completeMs = Date.now() - 1;
    await Promise.all(this.#pending);
    return completeMs;
  }

  stop(): void {
    for (const timer of this.#timers) clearInterval(timer);
  }

  #repeat(everyMs: number, task: () => Promise<void>): void {
    const timer = setInterval(() => {
      const pending = task();
      this.#pending.add(pending);
      // A task that fails stays in the set, so that `flush` throws its error.
      pending.then(
        () => this.#pending.delete(pending),
        () => clearInterval(timer),
      );
    }, everyMs);
    this.#timers.push(timer);
  }

  async #visitEntrance(): Promise<void> {
    const visit = await post(this.#site.entrance, '/order');
    this.#record(entrance, visit);
    const node = (visit.answer ?? visit.failedIn)?.node;
    if (node !== undefined) this.#record(node, visit);
  }

  /** While a server runs two instances, only its visitors can tell which one counts. */
  async #visitServer(node: string): Promise<void> {
    const tried = await Promise.all(this.#site.addressesOf(node).map((each) => post(each, '/')));
    const [visit = tried[0], second] = tried.filter(({ error }) => error !== 'ECONNREFUSED');
    if (visit !== undefined && second === undefined) this.#record(node, visit);
  }

  #record(to: string, visit: Omit<Visit, 'to'>): void {
    const index = this.visits.findLastIndex(({ atMs }) => atMs <= visit.atMs) + 1;
    // With the spread first, the checks are several times slower on Node.js 20.
    this.visits.splice(index, 0, { to, ...visit });
  }

  async #sampleStatus(): Promise<void> {
    const agents = this.#site.runningAgents;
    this.#turn += 1;
    const agent = agents[this.#turn % agents.length];
    if (agent === undefined || this.#asked.has(agent.node)) return;
    this.#asked.add(agent.node);
    const sample = await readStatus(agent);
    this.#asked.delete(agent.node);
    if (sample !== undefined) this.statuses.push(sample);
  }
}

/** A proxy could hide the loss of a GET by repeating it. */
async function post({ host, port }: Address, path: string): Promise<Omit<Visit, 'to'>> {
  const atMs = Date.now();
  const options = { host, port, path, method: 'POST', agent: false, headers: { host: domain } };
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const signal = AbortSignal.timeout(patienceMs);
      request({ ...options, signal }, resolve)
        .on('error', reject)
        .end('a book');
    });
    const body = await text(response);
    if (response.statusCode === 200) return { atMs, answer: JSON.parse(body) };
    const error = `status ${response.statusCode}`;
    return { atMs, error, ...(body.startsWith('{') && { failedIn: JSON.parse(body) }) };
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    return { atMs, error: code ?? message };
  }
}
