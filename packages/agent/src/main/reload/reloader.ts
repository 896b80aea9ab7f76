import type { ReloadReport } from '@tserf/client';
import { createMutex, printable } from '@tserf/core/internal';
import { ConfigError } from '../../config/config-error.js';
import { isPlugin } from '../../handlers/handler-config.js';
import type { SettingsLayer } from '../config/agent-config.js';
import { reloadableOf } from '../config/agent-config.js';
import { type ConfigInUse, reloadConfig } from '../config/resolve-config.js';
import type { Console } from '../console/console.js';
import type { Agent } from '../services.js';
import type { ConfigChanges } from './changes.js';

export interface ReloaderParts {
  readonly agent: Pick<Agent, 'config' | 'reload' | 'reloadFailures' | 'log' | 'warn'>;
  /** Reads the files and applies the original command-line flags. */
  readLayers(): Promise<SettingsLayer[]>;
  readonly console: Console;
  /** Aborted when the agent shuts down, after which nothing is printed. */
  readonly ending: AbortSignal;
}

type Notes = Readonly<Record<'warnings' | 'errors', string[]>>;

/** Leaves time for a replaced plugin to stop, which may take ten seconds, and for the new one to start. */
const pluginStartLimitMs = 30_000;

const interrupted: ReloadReport = {
  applied: [],
  needRestart: [],
  warnings: [],
  errors: ['The agent is shutting down'],
};

/**
 * Rereads the configuration while the agent runs, applies the changes, and prints them along with
 * the settings that require a restart (protocol/agent §11). Reloads run one at a time, and pending
 * requests are coalesced.
 */
export class Reloader {
  readonly #parts: ReloaderParts;
  /** The configuration that the next reload is compared against. */
  #inUse: ConfigInUse;
  readonly #withLock = createMutex();
  #waiting: Promise<ReloadReport> | undefined;

  constructor(inUse: ConfigInUse, parts: ReloaderParts) {
    this.#inUse = inUse;
    this.#parts = parts;
  }

  /** Resolves when the reload has finished, even if it failed. */
  reload(): Promise<ReloadReport> {
    this.#waiting ??= this.#withLock(async () => {
      this.#waiting = undefined;
      const report = await this.#reload();
      if (report === interrupted) return report;
      this.#parts.agent.warn?.('reload', warningAbout(report));
      // After a rejected file, the plugins are as the previous reload left them.
      const isRejected = report.applied.length === 0 && report.errors.length > 0;
      return isRejected ? report : this.#withPluginFailures(report);
    });
    return this.#waiting;
  }

  async #reload(): Promise<ReloadReport> {
    const { agent, console, ending } = this.#parts;
    if (ending.aborted) return interrupted;
    console.output('Reloading configuration...');
    const notes: Notes = { warnings: [], errors: [] };
    const next = await this.#read(notes);
    if (ending.aborted) return interrupted;
    if (next === undefined) return { applied: [], needRestart: [], ...notes };

    const failure = await agent.reload(next.config).then(
      () => undefined,
      (error: Error) => error,
    );
    if (ending.aborted) return interrupted;
    if (failure instanceof ConfigError) {
      this.#refuse(notes.errors, failure);
      return { applied: [], needRestart: [], ...notes };
    }
    console.minimum = next.config.logLevel;
    if (failure !== undefined) {
      this.#note(notes.errors, `Failed to update tags: ${failure.message}`);
      this.#logFailure('Failed to update tags', failure);
    }
    const { changesBetween } = await import('./changes.js');
    const taken = { ...next.config, ...reloadableOf(agent.config) };
    const changes = changesBetween(this.#inUse, { ...next, config: taken });
    this.#report(changes, failure !== undefined);
    // Keep the startup settings so that every reload lists what still requires a restart.
    this.#inUse = { settings: this.#inUse.settings, config: agent.config };
    return { ...changes, ...notes };
  }

  /** A plugin that fails is already logged and has a warning of its own. */
  async #withPluginFailures(report: ReloadReport): Promise<ReloadReport> {
    const { errors, warnings } = await this.#parts.agent.reloadFailures(pluginStartLimitMs);
    return {
      ...report,
      errors: [...report.errors, ...errors],
      warnings: [...report.warnings, ...warnings],
    };
  }

  /** Prints a line, and keeps it for the report. */
  #note(lines: string[], line: string): void {
    this.#parts.console.output(line);
    lines.push(line);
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
    const hint = hasPlugins ? ' (changes to plugin code require a restart)' : '';
    console.info(`Nothing has changed${hint}`);
  }

  async #read({ warnings, errors }: Notes): Promise<ConfigInUse | undefined> {
    const { agent, readLayers } = this.#parts;
    try {
      const layers = await readLayers();
      return await reloadConfig(
        layers,
        agent.config,
        (line) => this.#note(warnings, line),
        (line) => this.#note(errors, line),
      );
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      this.#refuse(errors, error);
      return undefined;
    }
  }

  #refuse(errors: string[], error: ConfigError): void {
    const { console } = this.#parts;
    this.#note(errors, error.message);
    console.output('Failed to reload configs');
    console.info('Nothing has changed');
    this.#logFailure('Failed to reload configs', error);
  }

  /** Also logs a failure, because monitors and syslog don't see console messages. */
  #logFailure(what: string, { message }: Error): void {
    for (const line of message.split('\n')) {
      this.#parts.agent.log('ERR', `agent: ${what}: ${printable(line.trim())}`);
    }
  }
}

/** Gives only the place of an error, because its text may quote a secret from the file. */
function warningAbout({ errors: [error] }: ReloadReport): string | undefined {
  if (error === undefined) return undefined;
  const place = /[^\s'"]+\.(?:ya?ml|json):\d+/.exec(error)?.[0];
  return `the last reload failed${place ? ` at ${place}` : ''}, so earlier settings are still in effect (for details, run "tserf reload" on that node)`;
}
