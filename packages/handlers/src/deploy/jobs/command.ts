import { askMembers, outputsOf } from '@tserf/agent/plugin';
import {
  CommandError,
  defineAgentCommand,
  formatTable,
  type Result,
  showValue,
} from '@tserf/command';
import { isoTime, showDuration } from '@tserf/command/experimental';
import { resourceHint } from '@tserf/rollout/commands';
import { findAppNodes } from '../app/find-nodes.js';
import { kind } from '../protocol.js';
import { type JobReport, jobsProtocol } from './protocol.js';

export const jobsCommand = defineAgentCommand({
  usage: 'deploy jobs [options] app',
  description: [
    'Lists the scheduled jobs of an app, with their last and next runs. To run one now, use "tserf run APP -job=NAME".',
    "Exits with 1 if the last run of a job has failed, or one of the app's nodes does not respond.",
  ],
  examples: [['tserf deploy jobs shop', 'See whether the nightly job has run.']],
  failure: 'Error listing the jobs',
  scope: 'cluster',
  async run({ args: [app = ''] }, client) {
    const { configured, unreachable } = await findAppNodes(client, app, {});
    if (configured.length + unreachable.length === 0)
      throw new CommandError(`no node has an app '${app}'${await resourceHint(client, kind, app)}`);
    const { outputs, unknown } = outputsOf(
      await askMembers(
        configured,
        (nodes) => client.ask(jobsProtocol.queries.jobs, { app }, { nodes, timeoutMs: 3_000 }),
        { tries: 3 },
      ),
    );
    const missing = [...unreachable, ...[...unknown].map(([name, reason]) => ({ name, reason }))];
    return jobsResult(app, outputs, missing);
  },
});

/** @param byNode The reports of the nodes that have responded. */
export function jobsResult(
  app: string,
  byNode: ReadonlyMap<string, readonly JobReport[]>,
  missing: readonly { readonly name: string; readonly reason: string }[],
): Result {
  const silent = missing.map(({ name }) => name);
  const jobs = combined(byNode);
  const titles = ['JOB', 'SCHEDULE', 'LAST RUN', 'RESULT', 'NEXT RUN'];
  const lines = jobs.length > 0 ? [formatTable(titles, jobs.map(rowOf))] : [];
  for (const { name, reason } of missing)
    lines.push(showValue(`Jobs and runs of ${name} may be missing: ${reason}`));
  const ok = silent.length === 0 && jobs.every(({ lastRun }) => lastRun?.result !== 'failed');
  return {
    text: lines.join('\n') || `${app} has no jobs`,
    json: { ok, app, jobs: jobs.map(jsonOf), silent },
    exitCode: ok ? 0 : 1,
  };
}

interface JobSummary extends JobReport {
  /** The node that knows the most about the last run. */
  readonly node: string;
  readonly runningOn: readonly string[];
}

/** A job appears twice while its nodes have different schedules for it. */
function combined(byNode: ReadonlyMap<string, readonly JobReport[]>): JobSummary[] {
  const jobs = new Map<string, JobSummary>();
  for (const [node, reports] of byNode)
    for (const report of reports) {
      const key = [report.name, report.cron, report.timezone].join();
      const known = jobs.get(key);
      const runningOn = [...(known?.runningOn ?? []), ...(report.isRunning ? [node] : [])];
      const best = known === undefined || knowsMore(report, known) ? { ...report, node } : known;
      jobs.set(key, { ...best, runningOn });
    }
  return [...jobs.values()];
}

function knowsMore({ lastRun, isStopped }: JobReport, other: JobReport): boolean {
  if (isStopped !== other.isStopped) return !isStopped;
  const laterMs = (lastRun?.scheduledAt ?? 0) - (other.lastRun?.scheduledAt ?? 0);
  return laterMs > 0 || (laterMs === 0 && lastRun?.result !== 'unknown');
}

function rowOf({ name, cron, timezone, lastRun, nextMs, node, runningOn, isStopped }: JobSummary) {
  const next = isStopped
    ? 'none: the app is stopped'
    : nextMs && `in ${showDuration(nextMs - Date.now())}`;
  return [
    name,
    `${cron} ${timezone}`,
    lastRun && `${showDuration(Date.now() - lastRun.scheduledAt)} ago`,
    lastRun && (lastRun.result === 'unknown' ? 'unknown' : `${lastRun.result} on ${node}`),
    runningOn.length > 0 ? `running on ${runningOn.join(', ')}` : next,
  ];
}

function jsonOf({ name, cron, timezone, lastRun, nextMs, node, runningOn }: JobSummary) {
  const last = lastRun && {
    scheduled_at: isoTime(lastRun.scheduledAt) ?? null,
    result: lastRun.result,
    node: lastRun.result === 'unknown' ? null : node,
  };
  return {
    name,
    cron,
    timezone,
    running_on: runningOn,
    last_run: last ?? null,
    next_run_at: isoTime(nextMs) ?? null,
  };
}
