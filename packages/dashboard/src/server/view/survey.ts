import type { HttpHost } from '@tserf/agent/http';
import { errorText, onlyTserf, readJson } from '@tserf/core/internal';
import type { Question } from './questions.js';

/** How long a node that is asked directly may take. One without the plugin never answers. */
const directMs = 3_000;

/** The size of all answers together. A member can make up further members, and answer for each. */
const charactersLimit = 16_000_000;

interface Heard<Answer> {
  readonly answer: Answer;
  readonly heardMs: number;
  readonly characters: number;
}

/** The newest answer of each node to one question. */
export class Survey<Answer> {
  readonly #host: HttpHost;
  readonly #question: Question<Answer>;
  readonly #answers = new Map<string, Heard<Answer>>();
  #characters = 0;

  constructor(host: HttpHost, question: Question<Answer>) {
    this.#host = host;
    this.#question = question;
  }

  of(node: string): Answer | undefined {
    return this.#answers.get(node)?.answer;
  }

  /** Asks some nodes, or all. Answers count as soon as they arrive. Never rejects. */
  async ask(filterNodes?: readonly string[]): Promise<void> {
    if (filterNodes?.length === 0 || this.#host.leaving.aborted) return;
    const { name, payload, declared } = this.#question;
    const asked = new Set(filterNodes ?? this.#host.members().map((member) => member.name));
    try {
      if (declared !== undefined) {
        const options = filterNodes && { nodes: filterNodes, timeoutMs: directMs };
        for await (const reply of this.#host.ask(declared, {}, options))
          if (reply.status === 'ok' && asked.has(reply.from))
            this.#hear(reply.from, JSON.stringify(reply.output));
        return;
      }
      const query = await this.#host.askAgents(name, payload, {
        filterTags: onlyTserf,
        ...(filterNodes && { filterNodes, isDirect: true, timeoutMs: directMs }),
      });
      for await (const { from, text } of query.responses())
        if (asked.has(from)) this.#hear(from, text);
    } catch (error) {
      this.#host.log('DEBUG', `agent: Cannot ask the members for ${name}: ${errorText(error)}`);
    }
  }

  forgetOlder(ageMs: number): void {
    for (const [node, { heardMs, characters }] of this.#answers) {
      if (performance.now() - heardMs <= ageMs) continue;
      this.#answers.delete(node);
      this.#characters -= characters;
    }
  }

  #hear(node: string, text: string): void {
    const total = this.#characters - (this.#answers.get(node)?.characters ?? 0) + text.length;
    const answer = total <= charactersLimit ? readJson(this.#question.schema, text) : undefined;
    if (answer === undefined) return;
    this.#answers.set(node, { answer, heardMs: performance.now(), characters: text.length });
    this.#characters = total;
  }
}

/** The answer of one node; undefined if it gives none that can be read. */
export async function askNode<Answer>(
  host: HttpHost,
  question: Question<Answer>,
  node: string,
): Promise<Answer | undefined> {
  const survey = new Survey(host, question);
  await survey.ask([node]);
  return survey.of(node);
}
