import { drainedServices, leaseProtocol } from '@tserf/agent/experimental';
import type { HandlerContext } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import { type BackEnd, type BackEndOptions, onPublishedPorts } from './back-ends.js';

/** How long a member that doesn't respond may delay its removal. */
const replyLimitMs = 500;

/**
 * Tracks the servers that have left a pool only for the duration of a change. The `drain` tag
 * doesn't say who set it, and an operator's drain must outlast the agent, so each server is asked.
 */
export class TemporaryDrains {
  backEnds: readonly BackEnd[] = [];
  readonly #context: HandlerContext<BackEndOptions>;
  #pool: readonly BackEnd[] = [];

  constructor(context: HandlerContext<BackEndOptions>) {
    this.#context = context;
  }

  /** Call this with the servers that the pool is about to get. */
  async update(members: readonly SerfMember[], pool: readonly BackEnd[]): Promise<void> {
    const byName = new Map(members.map((member) => [member.name, member]));
    const staying = new Set(pool.map(({ name }) => name));
    const candidates = [...this.backEnds, ...this.#pool].filter(({ name }) => !staying.has(name));
    const verdicts = await Promise.all(
      candidates.map((backEnd) => this.#isTemporary(backEnd, byName.get(backEnd.name))),
    );
    this.#pool = pool;
    const temporary = candidates.filter((_, index) => verdicts[index]);
    this.backEnds = onPublishedPorts(temporary, members, this.#context.options);
  }

  async #isTemporary(backEnd: BackEnd, member: SerfMember | undefined): Promise<boolean> {
    const { ask, options, signal, log } = this.#context;
    if (member?.status !== 'alive') return false;
    const drained = drainedServices(member.tags);
    if (drained === 'all') return false;
    const services = drained.filter((name) => name === (options.service ?? name));
    if (services.length === 0) return false;
    try {
      const input = { keys: [], services };
      const limits = { nodes: [member.name], timeoutMs: replyLimitMs, signal };
      for await (const reply of ask(leaseProtocol.queries.survey, input, limits))
        if (reply.status === 'ok')
          return reply.output.services.some(({ availability }) => availability === 'changing');
    } catch (error) {
      log.debug(`cannot ask ${member.name} why it is drained: ${(error as Error).message}`);
    }
    return this.backEnds.includes(backEnd);
  }
}
