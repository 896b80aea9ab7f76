import { get } from '../../harness/traffic.ts';
import { readStatus } from './cli.ts';
import { balancerNode } from './episode.ts';
import { type Address, domain, type Site } from './site.ts';
import type { PlayedEpisode, StatusSample, Timeline, Visit } from './timeline.ts';

const intervalsMs = { balancer: 100, server: 250, status: 1_000 };

/** A visitor gives up after this long, and never retries. */
const patienceMs = 10_000;

/** Keeps visiting the balancer and each server, and runs `tserf status` on each agent in turn. */
export class Recorder implements Timeline {
  readonly servers: readonly string[];
  readonly episodes: PlayedEpisode[] = [];
  readonly visits: Visit[] = [];
  readonly statuses: StatusSample[] = [];
  readonly #site: Site;
  readonly #timers: NodeJS.Timeout[] = [];
  readonly #pending = new Set<Promise<void>>();
  #turn = 0;

  constructor(site: Site) {
    this.#site = site;
    this.servers = site.servers;
  }

  start(): void {
    const balancer = this.#site.addressOf(balancerNode);
    this.#repeat(intervalsMs.balancer, () => this.#visit(balancerNode, balancer, '/slow'));
    for (const node of this.servers)
      this.#repeat(intervalsMs.server, () => this.#visit(node, this.#site.addressOf(node), '/'));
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

  async #visit(to: string, { host, port }: Address, path: string) {
    const atMs = Date.now();
    try {
      const body = await get(port, path, {
        host,
        headers: { host: domain },
        signal: AbortSignal.timeout(patienceMs),
      });
      this.visits.push({ atMs, to, answer: JSON.parse(body) });
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      this.visits.push({ atMs, to, error: code ?? message });
    }
  }

  async #sampleStatus(): Promise<void> {
    const agents = this.#site.runningAgents;
    this.#turn += 1;
    const agent = agents[this.#turn % agents.length];
    const sample = agent && (await readStatus(agent));
    if (sample !== undefined) this.statuses.push(sample);
  }
}
