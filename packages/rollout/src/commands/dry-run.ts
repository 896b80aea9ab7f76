import { isDeepStrictEqual } from 'node:util';
import { type JsonValue, type Result, showValue } from '@tserf/command';
import { countNodes, showCount } from '@tserf/command/experimental';
import type { DryRun } from '../protocol/dry-run.js';
import { type NodeSample, sampleText } from '../protocol/limits.js';
import { stopJson } from './json.js';
import { downtimeText, outputLines, skippedMigrationText, stopText } from './progress-text.js';
import type { Staged } from './submit.js';

type Group = DryRun['groups'][number];

const marks = { added: '+', changed: '~', removed: '-' } as const;

const resultTexts: Readonly<Record<Group['result'], string>> = {
  unchanged: 'already up to date',
  accepted: 'would change',
  validated: 'would change; validation passed',
  failed: 'would fail',
  rejected: 'would reject it',
  excluded: 'would be excluded',
  unreachable: 'unreachable',
  unknown: "a result that this version of tserf doesn't know",
  skipped: 'would be skipped',
};

/**
 * Formats the output of `-dry-run`. The exit code is 1 if the rollout would fail or would exclude a
 * live target.
 */
export function dryRunResult({ resource, version, starts }: Staged, dryRun: DryRun): Result {
  const { groups, targetCount, omittedCount, lastServingNode, migration, behind, stop } = dryRun;
  const isRefused = stop !== undefined && !starts;
  const hasProblem = ({ result }: Group) =>
    ['failed', 'rejected', 'excluded', 'unreachable'].includes(result);
  const ok =
    !isRefused &&
    !groups.some(hasProblem) &&
    lastServingNode === undefined &&
    migration !== 'blocked';
  const shown = isRefused ? withoutSteps(dryRun) : dryRun;
  const stopEffect = isRefused
    ? 'Without -start, the rollout would be refused.'
    : 'The rollout would start it.';
  const sections = [
    [showValue(`Dry run of ${resource} ${version}: ${countNodes(targetCount)}`)],
    ...groups.map((group) => groupLines(group, groups)),
    omittedCount > 0 ? [`Not shown: ${countNodes(omittedCount)}`] : [],
    stop === undefined ? [] : [showValue(`${resource} was ${stopText(stop)}. ${stopEffect}`)],
    migrationLines(shown),
    batchLines(shown),
    shown.downtime === undefined ? [] : [downtimeText(shown.downtime)],
    [
      ...(behind === undefined ? [] : [showValue(`The rollout would wait for ${behind}.`)]),
      `Nothing has changed.${ok || isRefused ? '' : ' The rollout would not succeed on all targets.'}`,
    ],
  ];
  return {
    text: sections.flatMap((lines) => (lines.length > 0 ? lines.join('\n') : [])).join('\n\n'),
    json: { ok, resource, version, ...dryRunJson(shown) },
    exitCode: ok ? 0 : 1,
  };
}

/** Returns the result for a rollout that would be refused before its first step. */
function withoutSteps({
  targetCount,
  groups,
  omittedCount,
  migration,
  behind,
  stop,
}: DryRun): DryRun {
  const unreached = migration === 'due' ? 'blocked' : migration;
  const result = { targetCount, groups, omittedCount, behind, stop };
  return { ...result, migration: unreached, batches: [], laterCount: 0 };
}

/**
 * Formats one group of nodes. If an earlier group has the same changes (for example, because only
 * the output differs), refers to that group instead of listing the changes again.
 */
function groupLines(group: Group, all: readonly Group[]): string[] {
  const { nodes, version, result, reason, output } = group;
  const now = version === undefined || result === 'unchanged' ? '' : ` (now ${version})`;
  const why = reason === undefined ? '' : `: ${reason}`;
  const changes = changeLines(group);
  const first = all.find((each) => isDeepStrictEqual(each.changes, group.changes)) ?? group;
  const isRepeated = first !== group && changes.length > 1;
  return [
    showValue(`${sampleText(nodes)}${now}: ${resultTexts[result]}${why}`),
    ...outputLines(output),
    ...(isRepeated ? [showValue(`  the same changes as on ${first.nodes.names[0]}`)] : changes),
  ];
}

function changeLines({ counts, changes }: Group): string[] {
  const lines = changes.flatMap(({ path, type, diff, note }) => [
    showValue(`  ${marks[type]} ${path}${note === undefined ? '' : ` (${note})`}`),
    ...outputLines(diff, '      '),
  ]);
  const more = counts.added + counts.changed + counts.removed - changes.length;
  if (more <= 0) return lines;
  const summary = Object.entries(counts)
    .flatMap(([type, count]) => (count > 0 ? `${showCount(count)} ${type}` : []))
    .join(', ');
  return [...lines, `  and ${showCount(more)} more (total: ${summary})`];
}

function migrationLines({ migration, migrationNode }: DryRun): string[] {
  const texts = {
    due: `The migration would run on ${migrationNode}, before the first batch.`,
    done: `The migration would not run, ${skippedMigrationText}`,
    blocked: 'The migration would not run, because the rollout would stop before it.',
  };
  return migration === undefined ? [] : [showValue(texts[migration])];
}

function batchLines({
  batches,
  laterCount,
  lastServingNode,
  slowBalancer,
  hasTooManyFailures,
}: DryRun): string[] {
  if (hasTooManyFailures)
    return ['The rollout would stop before any node changes (see -max-failures).'];
  const lines = batches.map(({ nodes, isCanary }, index) =>
    showValue(`  ${index + 1}. ${sampleText(nodes)}${isCanary ? ' (canary)' : ''}`),
  );
  const heading = lines.length > 0 ? ['Batches:'] : [];
  if (lastServingNode !== undefined) {
    const detail =
      slowBalancer === undefined
        ? '(see -allow-downtime, and "tserf retire" for a node that is gone for good)'
        : `(see -allow-downtime), and its versions cannot overlap, because ${showValue(slowBalancer)}`;
    const stop = `The rollout would stop to avoid downtime: ${showValue(lastServingNode)} is the last serving node ${detail}.`;
    return [...heading, ...lines, stop];
  }
  return [...heading, ...lines, ...(laterCount > 0 ? [`  then ${countNodes(laterCount)}`] : [])];
}

function dryRunJson(dryRun: DryRun): Readonly<Record<string, JsonValue>> {
  const nodesJson = ({ count, names }: NodeSample) => ({ node_count: count, nodes: names });
  return {
    target_count: dryRun.targetCount,
    groups: dryRun.groups.map((group) => ({
      ...nodesJson(group.nodes),
      version: group.version ?? null,
      result: group.result,
      reason: group.reason ?? null,
      output: group.output ?? null,
      counts: group.counts,
      changes: group.changes.map(({ path, type, diff, note }) => ({
        path,
        type,
        diff: diff ?? null,
        note: note ?? null,
      })),
    })),
    omitted_count: dryRun.omittedCount,
    batches: dryRun.batches.map(({ nodes, isCanary }) => ({
      ...nodesJson(nodes),
      canary: isCanary,
    })),
    later_count: dryRun.laterCount,
    last_serving_node: dryRun.lastServingNode ?? null,
    downtime: dryRun.downtime ?? null,
    too_many_failures: dryRun.hasTooManyFailures ?? false,
    migration: dryRun.migration ?? null,
    migration_node: dryRun.migrationNode ?? null,
    behind: dryRun.behind ?? null,
    stop: stopJson(dryRun.stop),
  };
}
