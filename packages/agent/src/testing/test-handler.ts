import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { StandardSchemaV1 } from '@standard-schema/spec';
import {
  type ClusterEvent,
  type MemberEventType,
  type MemberStatus,
  type Payload,
  type Query,
  QueryEvent,
  QueryResponse,
  type SerfMember,
  type Tags,
  UserEvent,
} from '@tserf/core';
import { RunningQuery } from '@tserf/core/internal';
import type { HandlerDefinition } from '../plugins/define-handler.js';
import { checkOptions } from '../plugins/load-plugin.js';
import { PluginRunner } from '../plugins/plugin-runner.js';
import { definitionProblem, eventsFor, isOfPattern, shapeOf } from '../plugins/plugin-shape.js';
import { forbidExit } from '../plugins/process-guard.js';

/** A member for tests: whatever is not given has a plausible value. */
export function testMember(fields: Pick<SerfMember, 'name'> & Partial<SerfMember>): SerfMember {
  return {
    tags: {},
    status: 'alive',
    address: '10.0.0.1',
    port: 7946,
    versions: {
      protocolMin: 1,
      protocolMax: 5,
      protocolCurrent: 2,
      delegateMin: 2,
      delegateMax: 5,
      delegateCurrent: 5,
    },
    ...fields,
  };
}

export interface TestHandlerOptions<Input> {
  /** The `with:` of the configuration. */
  readonly options?: Input;
  /** The `on:` of the configuration: the events that the handler gets. Default: those of the plugin. */
  readonly on?: readonly string[];
  /** The name of this node. Default: `self`. */
  readonly node?: string;
  /** The tags of this node. */
  readonly tags?: Tags;
  /** The other members. */
  readonly members?: readonly SerfMember[];
  /** Answers the queries that the handler sends: by member, as the cluster would. */
  readonly answer?: (name: string, payload: Payload) => Readonly<Record<string, Payload>>;
  /** The handler's directory. Default: a new directory, which `stop` removes. */
  readonly dir?: string;
}

const optionKeys: readonly string[] = [
  'options',
  'on',
  'node',
  'tags',
  'members',
  'answer',
  'dir',
] satisfies (keyof TestHandlerOptions<unknown>)[];

/**
 * Runs a handler plugin as an agent does, in a cluster that exists only in the test.
 *
 * ```ts
 * test('pages somebody when a member fails', async (t) => {
 *   const handler = await TestHandler.start(announce, { options: { webhook: 'http://127.0.0.1:8080' } });
 *   t.after(() => handler.stop()); // or: await using handler = …
 *   await handler.fail('web-1');
 *   assert.deepEqual(handler.events, [{ name: 'page', payload: 'web-1 failed' }]);
 * });
 * ```
 */
export class TestHandler {
  /** The events that the handler sent. */
  readonly events: { readonly name: string; readonly payload: Payload }[] = [];
  /** The queries that the handler sent. */
  readonly queries: { readonly name: string; readonly payload: Payload }[] = [];
  /** Log lines, as `WARN text`. */
  readonly log: string[] = [];
  readonly #definition: HandlerDefinition;
  readonly #on: readonly string[];
  readonly #runner: PluginRunner;
  readonly #members = new Map<string, SerfMember>();
  /** What the handler has set tags to. Other values are the operator's. */
  readonly #tags = new Map<string, string | undefined>();
  /** Created on first use. */
  #ownDir: string | undefined;
  #ltime = 0;
  /** Without this, a plugin that ends the process would end the test with success. */
  readonly #allowExit = forbidExit();

  /** Checks the plugin and its options, and runs its `setup`. Rejects with all problems of the options. */
  static async start<Schema extends StandardSchemaV1>(
    definition: HandlerDefinition<Schema>,
    options: TestHandlerOptions<StandardSchemaV1.InferInput<Schema>> = {},
  ): Promise<TestHandler> {
    const problem = definitionProblem(definition as HandlerDefinition);
    if (problem !== undefined) throw new Error(`mistake in the plugin: ${problem}`);
    const unknown = Object.keys(options).find((key) => !optionKeys.includes(key));
    if (unknown !== undefined)
      throw new Error(`unknown key '${unknown}' (options of the plugin belong under 'options')`);
    const checked = await checkOptions(definition as HandlerDefinition, options.options);
    const handler = new TestHandler(definition as HandlerDefinition, options, checked);
    try {
      await handler.#runner.ready();
      return handler;
    } catch (error) {
      await handler.stop();
      throw error;
    }
  }

  private constructor(
    definition: HandlerDefinition,
    given: TestHandlerOptions<unknown>,
    options: unknown,
  ) {
    const { node = 'self', tags = {}, members = [], answer = () => ({}), dir } = given;
    for (const member of [testMember({ name: node, tags, address: '127.0.0.1' }), ...members])
      this.#members.set(member.name, member);
    this.#definition = definition;
    this.#on = eventsFor(shapeOf(definition), given.on);
    const { name } = definition;
    const prefix = `agent: ${name}: `;
    this.#runner = new PluginRunner({ file: '', definition, options }, name, {
      self: () => this.member(node),
      members: () => [...this.#members.values()],
      event: async (name, payload) => void this.events.push({ name, payload }),
      query: async (name, payload) => {
        this.queries.push({ name, payload });
        return answeredQuery(name, answer(name, payload));
      },
      setTag: async (_, tag, value) => {
        const { [tag]: old, ...others } = this.member(node).tags;
        if (old !== this.#tags.get(tag)) return;
        this.#tags.set(tag, value);
        const tags = value === undefined ? others : { ...others, [tag]: value };
        this.#members.set(node, { ...this.member(node), tags });
      },
      log: (level, text) => {
        // The other lines are the agent's.
        if (text.startsWith(prefix)) this.log.push(`${level} ${text.slice(prefix.length)}`);
      },
      dir: () => {
        if (dir !== undefined) return dir;
        this.#ownDir ??= mkdtempSync(join(tmpdir(), 'handler-'));
        return this.#ownDir;
      },
    });
  }

  get counters(): Readonly<Record<string, number>> {
    return this.#runner.counters;
  }

  /** The problem that the handler reports at present. */
  get problem(): string | undefined {
    return this.#runner.problem;
  }

  /** A member by its name. Throws when there is none. */
  member(name: string): SerfMember {
    const member = this.#members.get(name);
    if (member === undefined) throw new Error(`the test cluster has no member '${name}'`);
    return member;
  }

  /** Members join: all at once, as one event. */
  join(...members: readonly SerfMember[]): Promise<void> {
    return this.#change('member-join', 'alive', members);
  }

  leave(...names: readonly string[]): Promise<void> {
    return this.#change('member-leave', 'left', names);
  }

  fail(...names: readonly string[]): Promise<void> {
    return this.#change('member-failed', 'failed', names);
  }

  /** A member changes its tags. */
  update(name: string, tags: Tags): Promise<void> {
    return this.#change('member-update', 'alive', [{ ...this.member(name), tags }]);
  }

  /** A member is removed from the list. */
  async reap(name: string): Promise<void> {
    const member = this.member(name);
    this.#members.delete(name);
    await this.handle({ type: 'member-reap', members: [member] });
  }

  /** An event arrives. Resolves when the handler has handled it, and rejects when the handler fails. */
  event(name: string, payload?: Payload): Promise<void> {
    return this.handle(new UserEvent({ name, payload, ltime: ++this.#ltime }));
  }

  /** A query arrives. Resolves to the answer as text; `undefined` when the handler sends none. */
  async query(name: string, payload?: Payload): Promise<string | undefined> {
    let answer: Payload;
    const respond = async (text: Payload) => {
      answer = text ?? '';
    };
    await this.handle(
      new QueryEvent({ name, payload, from: 'asker', ltime: ++this.#ltime, respond }),
    );
    return textOf(answer);
  }

  /** A program on this machine sends a request. Resolves to the answer as text, and rejects when the handler refuses. */
  async request(payload?: Payload): Promise<string | undefined> {
    const bytes = typeof payload === 'string' ? new TextEncoder().encode(payload) : payload;
    return textOf(await this.#runner.request(bytes));
  }

  /** Any event arrives. As in an agent, the handler gets it only if its `on` has the event. */
  async handle(event: ClusterEvent): Promise<void> {
    if (!this.#on.some((pattern) => isOfPattern(event, pattern))) return;
    await this.#runner.run(event, new AbortController().signal);
  }

  /** The agent reloads its configuration, with these options. Rejects if the plugin would start anew. */
  async reconfigure(given: unknown): Promise<void> {
    const options = await checkOptions(this.#definition, given);
    if (!this.#runner.reconfigure({ file: '', definition: this.#definition, options }))
      throw new Error('the plugin has no reconfigure function');
    await this.#runner.ready();
  }

  /** Ends the handler as the agent does: aborts its signal and runs its `stop`. */
  async stop(): Promise<void> {
    await this.#runner.stop(Number.POSITIVE_INFINITY);
    this.#allowExit();
    if (this.#ownDir !== undefined) rmSync(this.#ownDir, { recursive: true, force: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #change(
    type: MemberEventType,
    status: MemberStatus,
    members: readonly (SerfMember | string)[],
  ): Promise<void> {
    const changed = members.map((member) => ({
      ...(typeof member === 'string' ? this.member(member) : member),
      status,
    }));
    for (const member of changed) this.#members.set(member.name, member);
    return this.handle({ type, members: changed });
  }
}

function textOf(payload: Payload): string | undefined {
  return payload instanceof Uint8Array ? new TextDecoder().decode(payload) : payload;
}

function answeredQuery(name: string, answers: Readonly<Record<string, Payload>>): Query {
  const query = new RunningQuery(name, () => {});
  for (const [from, payload] of Object.entries(answers))
    query.add(new QueryResponse({ from, payload }));
  query.done(true);
  return query;
}
