import { type Check, checkSchema, reasonOf } from '@tserf/agent/experimental';
import { healthOf, lastLines, type ResourceHealth, StepError } from '@tserf/rollout';
import { allListeners, appUserPrefix, listenersOn } from '../../shared/listeners.js';
import { pathOn } from '../app/health-path.js';
import { mainProcessOf } from '../app/names.js';
import { startRemedy } from '../app/remedies.js';
import type { RunningSettings, RuntimeContext } from '../app/runtime.js';
import type { Settings } from '../app/settings.js';
import { foreignListener } from './foreign-listener.js';
import { failureOutput, type JournalEntry, readJournal } from './journal.js';
import { type AppProcesses, instanceOf } from './processes.js';

/**
 * Without `health`, an app is healthy while its process is running. This placeholder check only
 * provides the polling interval.
 */
const processCheck = checkSchema.parse({ command: 'true', every: '5s' });

/** The minimum uptime for a process to count as running. One in a crash loop never reaches it. */
const startedMs = 2_000;

/** A new release that systemd has had to restart this often is given up on. */
const restartsLimit = 3;

/** Maximum length of a displayed line, in characters. */
const shownLineLimit = 2_000;

type CommandRunner = (command: string, settings: Settings, signal: AbortSignal) => Promise<void>;

/** Builds the health checks of a supervised app's processes. */
export class ProcessHealth {
  readonly #context: RuntimeContext;
  readonly #processes: AppProcesses;

  constructor(context: RuntimeContext, processes: AppProcesses) {
    this.#context = context;
    this.#processes = processes;
  }

  /** The process must be running, and must pass the configured check, if any. */
  ofMain(
    health: Check | undefined,
    running: RunningSettings,
    run: CommandRunner,
  ): ResourceHealth | undefined {
    const service = healthOf({ ...this.#context.options, health: health ?? processCheck });
    if (service === undefined) return undefined;
    return {
      ...service,
      check: async (signal) => {
        const settings = await running();
        await this.#checkPort(settings?.port);
        // On any other port, the answer might come from another process.
        const provesItself = pathOn(health, settings?.port) !== undefined;
        await this.#checkProcess(mainInstanceOf(settings), 'the app', provesItself);
        if (health === undefined) return {};
        if (health.command === undefined) return service.check(signal);
        if (settings === undefined) throw new StepError('the app has no release');
        await run(health.command, settings, signal);
        return {};
      },
      keepsExiting: async (signal) => this.#keepsExiting(mainInstanceOf(await running()), signal),
      output: async (signal) =>
        this.#output(mainInstanceOf(await running()), signal).catch(reasonOf),
      remedy: async (failure) => {
        const { port } = (await running()) ?? {};
        return startRemedy({
          ...failure,
          isSpare: port !== undefined && port !== this.#context.activePort,
          port: health === undefined || pathOn(health, port) !== undefined ? port : undefined,
          openPorts: await this.#openPorts(),
        });
      },
    };
  }

  /** Passes while the process keeps running. */
  ofOther(name: string): ResourceHealth {
    const { options } = this.#context;
    return {
      timeoutMs: options.health_timeout,
      healthyForMs: options.healthy_for,
      watch: processCheck,
      check: async () => {
        await this.#checkProcess(name, `the process ${name}`);
        return {};
      },
      keepsExiting: (signal) => this.#keepsExiting(name, signal),
      output: (signal) => this.#output(name, signal).catch(reasonOf),
      remedy: async (failure) =>
        startRemedy({ ...failure, isSpare: false, port: undefined, openPorts: [] }),
    };
  }

  async #openPorts(): Promise<number[]> {
    const user = appUserPrefix + this.#context.name;
    return (await allListeners()).flatMap((each) => (each.user === user ? each.port : []));
  }

  /** Whatever else listens on the port would answer the health check, and get the app's visitors. */
  async #checkPort(port: number | undefined): Promise<void> {
    const holder = port === undefined ? undefined : await foreignListener(this.#context.name, port);
    if (holder !== undefined) throw new StepError(`port ${port} is taken by ${holder}`);
  }

  /** @param provesItself Whether a request follows, so that a first start needs no minimum uptime. */
  async #checkProcess(name: string, subject: string, provesItself = false): Promise<void> {
    const uptimeMs = await this.#processes.uptimeMs(name);
    const isFirstStart = this.#isFirstStart(name, uptimeMs);
    if (uptimeMs !== undefined && (uptimeMs >= startedMs || (isFirstStart && provesItself))) return;
    throw new StepError(`${subject} ${isFirstStart ? 'is starting' : 'has exited'}`);
  }

  #isFirstStart(name: string, uptimeMs = 0): boolean {
    return Date.now() - uptimeMs - (this.#processes.startedAtMs(name) ?? 0) < startedMs;
  }

  async #keepsExiting(name: string, signal: AbortSignal): Promise<boolean> {
    const sinceMs = this.#processes.startedAtMs(name);
    if (sinceMs === undefined || (await this.#processes.uptimeMs(name)) !== undefined) return false;
    const restarts = (await this.#journalOf(name, signal)).filter(
      ({ isFromSystemd, text, atMs = 0 }) =>
        isFromSystemd && atMs >= sinceMs && text.includes('Scheduled restart job'),
    );
    return restarts.length >= restartsLimit;
  }

  async #output(name: string, signal: AbortSignal): Promise<string> {
    return lastLines(failureOutput(await this.#journalOf(name, signal)).join('\n'));
  }

  async #journalOf(name: string, signal: AbortSignal): Promise<JournalEntry[]> {
    const entries: JournalEntry[] = [];
    const journal = readJournal(this.#context.name, { lines: 500, follows: false, signal }, [name]);
    for await (const entry of this.#context.masking.lines(journal))
      entries.push({ ...entry, text: entry.text.slice(0, shownLineLimit) });
    return entries;
  }
}

/** Extends a check, since a process that is running may not be ready for requests. */
export function withListener(health: ResourceHealth, { port }: Settings): ResourceHealth {
  return {
    ...health,
    async check(signal) {
      const result = await health.check(signal);
      if (port !== undefined && (await listenersOn(port)).length === 0)
        throw new StepError(`nothing listens on $PORT, which is ${port}`);
      return result;
    },
  };
}

function mainInstanceOf(settings: Settings | undefined): string {
  return instanceOf(mainProcessOf(Object.keys(settings?.run ?? {})), settings);
}
