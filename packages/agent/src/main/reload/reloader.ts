import { printable } from '@tserf/core/internal';
import { ConfigError } from '../../config/config-error.js';
import { isPlugin } from '../../handlers/handler-config.js';
import type { SettingsLayer } from '../config/agent-config.js';
import { reloadableOf } from '../config/agent-config.js';
import { type ConfigInUse, reloadConfig } from '../config/resolve-config.js';
import type { Console } from '../console/console.js';
import type { Agent } from '../services.js';
import type { ConfigChanges } from './changes.js';

export interface ReloaderParts {
  readonly agent: Pick<Agent, 'config' | 'reload' | 'log'>;
  /** Reads the files, and adds the flags of the start. */
  readLayers(): Promise<SettingsLayer[]>;
  readonly console: Console;
  /** Aborted when the agent ends; there is no output after that. */
  readonly ending: AbortSignal;
}

/**
 * Reads the files again while the agent runs, applies the changes, and prints them together with the settings that need a
 * restart (protocol/agent §11). Reloads run one at a time; a request that arrives while another is waiting is merged
 * with it.
 */
export class Reloader {
  readonly #parts: ReloaderParts;
  /** The next reload is compared with this configuration. */
  #inUse: ConfigInUse;
  #last: Promise<void> = Promise.resolve();
  #isWaiting = false;

  constructor(inUse: ConfigInUse, parts: ReloaderParts) {
    this.#inUse = inUse;
    this.#parts = parts;
  }

  /** Resolves when the reload has ended, also when it failed. */
  reload(): Promise<void> {
    if (this.#isWaiting) return this.#last;
    this.#isWaiting = true;
    this.#last = this.#last.then(() => {
      this.#isWaiting = false;
      return this.#reload();
    });
    return this.#last;
  }

  async #reload(): Promise<void> {
    const { agent, console, ending } = this.#parts;
    if (ending.aborted) return;
    console.output('Reloading configuration...');
    const next = await this.#read();
    if (next === undefined || ending.aborted) return;

    console.minimum = next.config.logLevel;
    const failure = await agent.reload(next.config).then(
      () => undefined,
      (error: Error) => error,
    );
    if (ending.aborted) return;
    if (failure !== undefined) {
      console.output(`Failed to update tags: ${failure.message}`);
      this.#logFailure('Failed to update tags', failure);
    }
    const { changesBetween } = await import('./changes.js');
    const taken = { ...next.config, ...reloadableOf(agent.config) };
    this.#report(changesBetween(this.#inUse, { ...next, config: taken }), failure !== undefined);
    // Keeps the settings of the start, so that every reload names what still needs a restart.
    this.#inUse = { settings: this.#inUse.settings, config: agent.config };
  }

  #report({ applied, needRestart }: ConfigChanges, hasFailed: boolean): void {
    const { console } = this.#parts;
    for (const line of applied) console.info(line);
    if (needRestart.length > 0) {
      console.info(`Restart required to apply: ${needRestart.join(', ')}`);
    }
    const isSilent = applied.length + needRestart.length === 0;
    if (!isSilent || hasFailed) return;
    const hasPlugins = this.#parts.agent.config.handlers.some(({ runs }) => isPlugin(runs));
    const hint = hasPlugins ? ' (changed code of plugins needs a restart)' : '';
    console.info(`Nothing has changed${hint}`);
  }

  async #read(): Promise<ConfigInUse | undefined> {
    const { agent, readLayers, console } = this.#parts;
    try {
      const layers = await readLayers();
      return await reloadConfig(layers, agent.config, (line) => console.output(line));
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      console.output(error.message);
      console.output('Failed to reload configs');
      console.info('Nothing has changed');
      this.#logFailure('Failed to reload configs', error);
      return undefined;
    }
  }

  /** Monitors and syslog get only the log. */
  #logFailure(what: string, { message }: Error): void {
    for (const line of message.split('\n')) {
      this.#parts.agent.log('ERR', `agent: ${what}: ${printable(line.trim())}`);
    }
  }
}
