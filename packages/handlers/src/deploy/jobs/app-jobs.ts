// See docs/reference/app-runtime.md, "When and where jobs run".

import {
  nextSecond,
  reasonOf,
  type ScheduledTask,
  ScheduledTasks,
} from '@tserf/agent/experimental';
import { type HandlerContext, nodesWithPlugin, shellWord, TserfError } from '@tserf/agent/plugin';
import type { Rollouts } from '@tserf/rollout';
import type { App } from '../app/life-cycle.js';
import type { Job } from '../app/options.js';
import { kind } from '../protocol.js';
import { failoverOrder, type JobNode, jobNodes, mayRunJobs } from './placement.js';
import type { JobReport } from './protocol.js';

interface JobsParts extends Pick<Rollouts, 'standing'> {
  /** Returns the apps of the current configuration, by name. */
  apps(): ReadonlyMap<string, Pick<App, 'jobs' | 'runJob'>>;
}

/** The number of jobs that one app runs at a time on this node. Others wait for their turn. */
const runningLimit = 8;

/** Leaves room for the remedy in a warning. */
const reasonLimit = 200;

/** Keeps the scheduled tasks in line with the jobs of the releases that this node runs. */
export class AppJobs {
  readonly #context: HandlerContext;
  readonly #parts: JobsParts;
  readonly #tasks: ScheduledTasks;
  /** The scheduled jobs, by app. */
  #jobs: ReadonlyMap<string, App['jobs']> = new Map();
  /** The nodes of each app that has jobs. Empty until this node knows the cluster. */
  #nodes: ReadonlyMap<string, readonly JobNode[]> = new Map();
  readonly #runs = new Set<{ readonly app: string; readonly abandoning: AbortController }>();

  static async open(context: HandlerContext, parts: JobsParts): Promise<AppJobs> {
    return new AppJobs(context, parts, await ScheduledTasks.open(context, 'deploy-jobs'));
  }

  private constructor(context: HandlerContext, parts: JobsParts, tasks: ScheduledTasks) {
    this.#context = context;
    this.#parts = parts;
    this.#tasks = tasks;
  }

  start(): void {
    const round = () => {
      this.#schedule();
      return this.#findNodes();
    };
    void this.#context.supervise('scheduling jobs', round, { wait: nextSecond });
  }

  reportsOf(app: string): JobReport[] {
    this.#schedule();
    const stop = this.#isStopped(app) && { isStopped: true };
    return Object.entries(this.#jobs.get(app) ?? {}).flatMap(([name, { cron, timezone }]) => {
      const state = this.#tasks.stateOf(taskName(app, name));
      return state === undefined ? [] : { name, cron, timezone, ...state, ...stop };
    });
  }

  /** Passes a job's command to `run`, outside its schedule. See `ScheduledTasks.runNow`. */
  async runNow(app: string, job: string, run: (command: string) => Promise<void>): Promise<void> {
    const jobs = new Map(Object.entries(this.#parts.apps().get(app)?.jobs ?? {}));
    const definition = jobs.get(job);
    if (definition === undefined) {
      const known = [...jobs.keys()].join(', ') || 'none';
      throw new TserfError('NOT_FOUND', `${app} has no job '${job}' (it has ${known})`);
    }
    if (this.#isStopped(app)) return run(definition.run);
    // The deploy that has added the job may have ended a moment ago.
    this.#schedule();
    await this.#tasks.runNow(taskName(app, job), () => run(definition.run));
  }

  #schedule(): void {
    const jobs = [...this.#parts.apps()].map(([name, app]) => {
      // A release that fails its check must not reset the jobs of the one that comes back.
      const kept = this.#parts.standing(name) === 'unsettled' ? this.#jobs.get(name) : undefined;
      return [name, kept ?? app.jobs] as const;
    });
    this.#jobs = new Map(jobs);
    this.#tasks.set(
      jobs.flatMap(([app, byName]) =>
        Object.entries(byName).map(([name, job]) => this.#taskFor(app, name, job)),
      ),
    );
    // The stop is about to end these runs, which is no failure of theirs.
    for (const { app, abandoning } of this.#runs) if (this.#isStopped(app)) abandoning.abort();
  }

  #isStopped(app: string): boolean {
    return this.#parts.standing(app) === 'stopped';
  }

  async #findNodes(): Promise<void> {
    const apps = [...this.#jobs].flatMap(([app, jobs]) =>
      Object.keys(jobs).length > 0 && !this.#isStopped(app) ? app : [],
    );
    if (apps.length === 0) return;
    const status = await this.#context.status();
    if (!status.isSettled) return;
    const inventory = nodesWithPlugin(await this.#context.inventory(), kind.plugin);
    this.#nodes = new Map(apps.map((app) => [app, jobNodes(app, inventory, status)]));
  }

  #taskFor(app: string, job: string, definition: Job): ScheduledTask {
    const name = taskName(app, job);
    const isCurrent = () => this.#parts.apps().get(app)?.jobs[job] === definition;
    return {
      name,
      cron: definition.cron,
      timezone: definition.timezone,
      isPaused: this.#isStopped(app),
      nodes: () => failoverOrder(name, this.#nodes.get(app) ?? []),
      isReady: () => isCurrent() && this.#mayStart(app),
      run: ({ scheduledAt }) => this.#run(app, job, scheduledAt),
    };
  }

  #mayStart(app: string): boolean {
    const { self, leases } = this.#context;
    const standing = this.#parts.standing(app);
    const nodes = this.#nodes.get(app) ?? [];
    const own = nodes.find(({ name }) => name === self.name);
    if (own === undefined || standing === 'unsettled' || standing === 'stopped') return false;
    if (leases?.recordOf(self.name)?.type === 'retired') return false;
    if ([...this.#runs].filter((run) => run.app === app).length >= runningLimit) return false;
    return mayRunJobs({ ...own, isBehind: standing === 'behind' }, nodes);
  }

  async #run(app: string, job: string, dueMs: number): Promise<void> {
    const { self, log } = this.#context;
    const run = { app, abandoning: new AbortController() };
    const signal = AbortSignal.any([this.#context.signal, run.abandoning.signal]);
    this.#runs.add(run);
    log.info(`${app}: running the job ${job}`);
    try {
      await this.#parts.apps().get(app)?.runJob({ name: job, dueMs, signal });
      log.info(`${app}: the job ${job} has succeeded`);
    } catch (cause) {
      const reason = reasonOf(cause).slice(0, reasonLimit);
      if (!signal.aborted) log.error(`${app}: the job ${job} has failed: ${reason}`);
      const command = `tserf logs ${app} -process=${job} -to name=${shellWord(self.name)}`;
      throw new Error(`${reason} (to see its output, run "${command}")`);
    } finally {
      this.#runs.delete(run);
    }
  }
}

function taskName(app: string, job: string): string {
  return `job.${app}.${job}`;
}
