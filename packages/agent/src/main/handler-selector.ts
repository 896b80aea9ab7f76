import { isDeepStrictEqual } from 'node:util';
import type { Tags } from '@tserf/core';
import { createMutex } from '@tserf/core/internal';
import type { OperatorConfig } from '../auth/operators/settings.js';
import { ConfigError, throwAll } from '../config/config-error.js';
import { selectionProblems } from '../handlers/check-settings.js';
import type { IfUnloadable } from '../handlers/load-handlers.js';
import { dependsOnTags, mismatchOf, type NodeIdentity } from '../handlers/select-handlers.js';
import type { HandlersConfig } from '../handlers/settings.js';
import type { Agent } from '../node/agent.js';

type Config = HandlersConfig & Pick<OperatorConfig, 'operators'>;
type Host = Pick<Agent<Config>, 'config' | 'operatorTags'>;
type Configure = (
  config: HandlersConfig,
  node: NodeIdentity,
  ifUnloadable: IfUnloadable,
) => Promise<void>;

/** Keeps an agent's handlers in line with its configuration and its operator's tags. */
export class HandlerSelector {
  readonly #agent: Host;
  readonly #configure: Configure;
  readonly #withLock = createMutex();
  #applied: { readonly config: Config; readonly tags: Tags } | undefined;

  constructor(agent: Host, configure: Configure) {
    this.#agent = agent;
    this.#configure = configure;
  }

  /** The files were validated without the tags file, or a saved name. */
  async start(): Promise<void> {
    await this.#check(this.#agent.config, this.#agent.operatorTags, 'start');
    await this.#withLock(() => this.#apply('fail'));
  }

  /** Rejects with a ConfigError if the entries that these tags select can't work together. */
  async approve(config: Config, tags: Tags): Promise<void> {
    const applied = this.#applied;
    if (config.handlers !== applied?.config.handlers) await this.#check(config, tags, 'node');
    // An operator may change the tags in order to get away from a broken plugin, or despite one.
    else if (await this.#differ(config, applied.tags, tags))
      await this.#check(config, tags, 'start');
  }

  reload(): Promise<void> {
    return this.#withLock(() => this.#apply('refuse'));
  }

  tagsChanged(): Promise<void> {
    return this.#withLock(async () => {
      const applied = this.#applied;
      if (applied && (await this.#differ(applied.config, applied.tags, this.#agent.operatorTags)))
        await this.#apply('fail');
    });
  }

  async #apply(ifUnloadable: IfUnloadable): Promise<void> {
    const { config, operatorTags: tags } = this.#agent;
    await this.#configure(config, this.#nodeWith(tags), ifUnloadable);
    this.#applied = { config, tags };
  }

  async #check({ handlers, operators }: Config, tags: Tags, scope: 'start' | 'node') {
    if (!dependsOnTags(handlers)) return;
    const options = { node: this.#nodeWith(tags), scope };
    for (const handler of handlers) {
      if (!handler.unresolved || (await mismatchOf(handler, options.node))) continue;
      throwAll(handler.unresolved.map((text) => new ConfigError('UNRESOLVED_REFERENCE', text)));
    }
    const problems: ConfigError[] = await Array.fromAsync(
      selectionProblems(handlers, Boolean(operators), options),
    );
    throwAll(problems);
  }

  /** Whether two sets of tags select different plugin entries. */
  async #differ({ handlers }: Config, one: Tags, other: Tags): Promise<boolean> {
    const plugins = handlers.filter((handler) => dependsOnTags([handler]));
    const selectedBy = (tags: Tags) =>
      Promise.all(plugins.map(async (each) => !(await mismatchOf(each, this.#nodeWith(tags)))));
    return !isDeepStrictEqual(await selectedBy(one), await selectedBy(other));
  }

  #nodeWith(tags: Tags): NodeIdentity {
    return { name: this.#agent.config.node, tags };
  }
}
