import type { HandlerRecord } from '@tserf/client';
import type { JsonValue } from '@tserf/command';
import { showValue } from '@tserf/command';
import { isoTime, showDuration } from '@tserf/command/experimental';

/** A script handler's name can be an entire shell command. */
const maxNameLength = 40;

/** Formats the multiline details of a handler. */
export function handlerText(handler: HandlerRecord, nowMs: number): string {
  const { kind, problem, waiting, succeeded, failed, timedOut, retried, dropped } = handler;
  const counters = Object.entries(handler.counters).map(
    ([name, value]) => `${showValue(name)} ${value}`,
  );
  const gauges = handler.gauges.map(({ name, value, labels }) => {
    const pairs = Object.entries(labels).map((pair) => pair.join('='));
    return showValue(`${name}${pairs.length > 0 ? `{${pairs.join(',')}}` : ''} ${value}`);
  });
  const lines = [
    `${showValue(handler.name)} (${showValue(kind)}): ${stateText(handler, nowMs)}`,
    versionText(handler),
    problem && `problem: ${showValue(problem)}`,
    `waiting ${waiting}, succeeded ${succeeded}, failed ${failed}, timed out ${timedOut}, retried ${retried}, dropped ${dropped}`,
    resultText(handler, nowMs),
    errorText(handler, nowMs),
    nextRunText(handler, nowMs),
    counters.length > 0 && `counters: ${counters.join(', ')}`,
    gauges.length > 0 && `gauges: ${gauges.join(', ')}`,
  ];
  return lines.filter(Boolean).join('\n\t');
}

/** Returns the columns of a handler's one-line summary. */
export function handlerLine(handler: HandlerRecord, nowMs: number): string[] {
  const { name, problem, waiting, succeeded, failed, timedOut, dropped } = handler;
  const shown = showValue(name);
  const trouble = problem === undefined ? errorText(handler, nowMs) : showValue(problem);
  return [
    shown.length > maxNameLength ? `${shown.slice(0, maxNameLength - 1)}…` : shown,
    stateText(handler, nowMs),
    `waiting ${waiting}`,
    `succeeded ${succeeded}`,
    `failed ${failed}`,
    `timed out ${timedOut}`,
    `dropped ${dropped}`,
    ...[[versionText(handler), trouble].filter(Boolean).join('; ')].filter(Boolean),
  ];
}

/** Fields without a value are omitted. */
export function handlerJson(handler: HandlerRecord): JsonValue {
  const { runningSince, lastResult, lastResultAt, lastError, lastErrorAt } = handler;
  const { name, kind, state, mismatch, problem, running, waiting, timedOut } = handler;
  const { succeeded, failed, retried, dropped, counters } = handler;
  const fields = {
    name,
    kind,
    state,
    mismatch,
    problem,
    running,
    waiting,
    running_since: isoTime(runningSince),
    succeeded,
    failed,
    timed_out: timedOut,
    retried,
    dropped,
    last_result: lastResult,
    last_result_at: isoTime(lastResultAt),
    last_error: lastError,
    last_error_at: isoTime(lastErrorAt),
    next_run_at: isoTime(handler.nextRun?.at),
    next_run_on: handler.nextRun?.member,
    counters: new Map(Object.entries(counters)),
    plugin: handler.plugin,
    version: handler.version,
    pending_version: handler.pendingVersion,
    traits: handler.plugin === undefined ? undefined : handler.traits,
    gauges:
      handler.plugin === undefined
        ? undefined
        : handler.gauges.map((gauge) => ({
            ...gauge,
            labels: new Map(Object.entries(gauge.labels)),
          })),
  };
  const present = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(present) as JsonValue;
}

function stateText(handler: HandlerRecord, nowMs: number): string {
  const { state, mismatch, running, runningSince } = handler;
  if (state === 'inactive' && mismatch !== undefined) return `inactive: ${showValue(mismatch)}`;
  const events = running > 1 ? ` ${running} events` : '';
  const since =
    runningSince === undefined ? '' : `${events} for ${showDuration(nowMs - runningSince)}`;
  return `${showValue(state)}${state === 'running' || state === 'hung' ? since : ''}`;
}

function versionText({ version, pendingVersion }: HandlerRecord) {
  const pending =
    pendingVersion === 'none'
      ? ' (the package has been removed)'
      : pendingVersion && ` (awaits a restart: ${pendingVersion} is installed)`;
  return version && showValue(`version ${version}${pending ?? ''}`);
}

function resultText({ lastResult, lastResultAt = 0 }: HandlerRecord, nowMs: number) {
  return (
    lastResult && `last event: ${showValue(lastResult)} ${showDuration(nowMs - lastResultAt)} ago`
  );
}

function nextRunText({ nextRun }: HandlerRecord, nowMs: number) {
  if (nextRun === undefined) return undefined;
  const wait = showDuration(Math.max(0, nextRun.at - nowMs));
  return `next run: in ${wait}, on ${showValue(nextRun.member)}`;
}

function errorText({ lastError, lastErrorAt = 0 }: HandlerRecord, nowMs: number) {
  return (
    lastError && `last error ${showDuration(nowMs - lastErrorAt)} ago: ${showValue(lastError)}`
  );
}
