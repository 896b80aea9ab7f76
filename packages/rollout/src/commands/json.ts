// The output of `-format=json`. docs/reference/rollout-output.md documents these shapes.

import type { ServiceStop } from '@tserf/agent/experimental';
import type { JsonValue } from '@tserf/command';
import { isoTime } from '@tserf/command/experimental';
import type { HistoryEntry } from '../protocol/history.js';
import type { Progress } from '../protocol/progress.js';
import type { Status } from '../protocol/status.js';
import type { StatusDetails } from './definition.js';

/** Converts a finished rollout to JSON. `ok` matches the exit code. */
export function rolloutJson(progress: Progress, ok: boolean): JsonValue {
  return {
    ok,
    id: progress.id,
    resource: progress.resource,
    action: progress.action,
    version: progress.version ?? null,
    by: progress.by,
    coordinator: progress.coordinator,
    started_at: isoTime(progress.beganMs) ?? null,
    ended_at: isoTime(progress.end?.atMs ?? progress.beganMs) ?? null,
    result: progress.end?.result ?? null,
    code: progress.end?.code?.replaceAll('-', '_') ?? null,
    reason: progress.end?.reason ?? null,
    nodes: progress.nodes.map(({ name, state, reason, output, remark }) => ({
      name,
      state: state.replace('-', '_'),
      reason: reason ?? null,
      output: output || null,
      remark: remark ?? null,
    })),
    migration: progress.migration ? { node: null, ...progress.migration } : null,
    unknown: { count: progress.unknown.count, names: progress.unknown.names },
  };
}

export function statusJson(status: Status, details?: StatusDetails): JsonValue {
  return status.map(({ resource, nodes }) => ({
    resource,
    nodes: nodes.map((node) => ({
      name: node.name,
      version: node.version ?? null,
      desired: node.desired ?? null,
      stop: stopJson(node.stop),
      port: node.port ?? null,
      current: node.isCurrent,
      maintenance: node.isInMaintenance ?? false,
      phase: node.phase ?? null,
      rollout: node.leasedTo?.rollout ?? null,
      action: node.action ?? null,
      coordinator: node.leasedTo?.coordinator ?? null,
      problem: node.problem ?? null,
      warning: node.warning ?? null,
      output: node.output ?? null,
      ...details?.(resource, node.name).json,
    })),
  }));
}

export function historyJson(entry: HistoryEntry, command: string): JsonValue {
  return {
    id: entry.id,
    command,
    resource: entry.resource,
    action: entry.action,
    version: entry.version ?? null,
    by: entry.by,
    coordinator: entry.coordinator,
    started_at: isoTime(entry.beganMs) ?? null,
    ended_at: isoTime(entry.endedMs) ?? null,
    result: entry.result,
    reason: entry.reason ?? null,
    node_count: entry.nodes.count,
    nodes: entry.nodes.names,
  };
}

export function stopJson(stop: ServiceStop | undefined): JsonValue {
  return stop ? { by: stop.by, at: isoTime(stop.atMs) ?? null } : null;
}
