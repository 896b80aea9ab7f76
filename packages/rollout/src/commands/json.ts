// The output of `-format=json`. README.md documents these shapes.

import { isoTime, type JsonValue } from '@tserf/command';
import type { HistoryEntry } from '../protocol/messages.js';
import type { Progress } from '../protocol/progress.js';
import type { Status } from '../protocol/requests.js';

/** A finished rollout. `ok` agrees with the exit code. */
export function rolloutJson(progress: Progress, ok: boolean): JsonValue {
  return {
    ok,
    id: progress.id,
    resource: progress.resource,
    action: progress.action,
    version: progress.version,
    by: progress.by,
    coordinator: progress.coordinator,
    began_at: isoTime(progress.beganMs) ?? null,
    ended_at: isoTime(progress.endedMs ?? progress.beganMs) ?? null,
    result: progress.end?.result ?? null,
    reason: progress.end?.reason ?? null,
    nodes: progress.nodes.map(({ name, state, reason, output }) => ({
      name,
      state: state.replace(' ', '_'),
      reason: reason ?? null,
      output: output || null,
    })),
    away: progress.away,
  };
}

export function statusJson(status: Status): JsonValue {
  return status.map(({ resource, nodes }) => ({
    resource,
    nodes: nodes.map((node) => ({
      name: node.name,
      version: node.version ?? null,
      desired: node.desired ?? null,
      current: node.isCurrent,
      phase: node.phase ?? null,
      coordinator: node.coordinator ?? null,
      problem: node.problem ?? null,
    })),
  }));
}

export function historyJson(entry: HistoryEntry, command: string): JsonValue {
  return {
    id: entry.id,
    command,
    resource: entry.resource,
    action: entry.action,
    version: entry.version,
    by: entry.by,
    coordinator: entry.coordinator,
    began_at: isoTime(entry.beganMs) ?? null,
    ended_at: isoTime(entry.endedMs) ?? null,
    result: entry.result,
    reason: entry.reason ?? null,
    nodes: entry.nodes,
  };
}
