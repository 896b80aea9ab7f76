import { isDeepStrictEqual } from 'node:util';
import { countNodes, type JsonValue, type Result, showCount, showValue } from '@tserf/command';
import type { DryRun } from '../protocol/dry-run.js';
import { type NodeSample, sampleText } from '../protocol/limits.js';
import { outputLines } from './progress-text.js';
import type { Staged } from './submit.js';

type Group = DryRun['groups'][number];

const marks = { added: '+', changed: '~', removed: '-' } as const;

const resultTexts: Readonly<Record<Group['result'], string>> = {
  unchanged: 'already up to date',
  accepted: 'would change',
  validated: 'would change; validation passed',
  failed: 'would fail',
  rejected: 'would be excluded',
  unreachable: 'unreachable',
  skipped: 'would be skipped',
};

const migrationTexts = {
  due: 'The migration would run on one node, before the first batch.',
  done: 'The migration would not run, because this version was already migrated or rolled out.',
  blocked: 'The migration would not run, because the rollout would stop before it.',
};

/**
 * Formats the output of `-dry-run`. The exit code is 1 if the rollout would fail or would exclude a
 * live target.
 */
export function dryRunResult({ resource, version }: Staged, dryRun: DryRun): Result {
  const { groups, targetCount, omittedCount, lastServingNode, migration, behind } = dryRun;
  const hasProblem = ({ result }: Group) => ['failed', 'rejected', 'unreachable'].includes(result);
  const ok = !groups.some(hasProblem) && lastServingNode === undefined;
  const sections = [
    [showValue(`Dry run of ${resource} ${version}: ${countNodes(targetCount)}`)],
    ...groups.map((group) => groupLines(group, groups)),
    omittedCount > 0 ? [`Not shown: ${countNodes(omittedCount)}`] : [],
    migration === undefined ? [] : [migrationTexts[migration]],
    batchLines(dryRun),
    [
      ...(behind === undefined ? [] : [showValue(`The rollout would wait for ${behind}.`)]),
      `Nothing has changed.${ok ? '' : ' The rollout would not succeed on all targets.'}`,
    ],
  ];
  return {
    text: sections.flatMap((lines) => (lines.length > 0 ? lines.join('\n') : [])).join('\n\n'),
    json: { ok, resource, version, ...dryRunJson(dryRun) },
    exitCode: ok ? 0 : 1,
  };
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

function batchLines({ batches, laterCount, lastServingNode }: DryRun): string[] {
  const lines = batches.map(({ nodes, isCanary }, index) =>
    showValue(`  ${index + 1}. ${sampleText(nodes)}${isCanary ? ' (canary)' : ''}`),
  );
  const heading = lines.length > 0 ? ['Batches:'] : [];
  if (lastServingNode !== undefined) {
    const stop = `The rollout would stop to avoid downtime: ${showValue(lastServingNode)} is the last serving node (see -allow-downtime).`;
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
    migration: dryRun.migration ?? null,
    behind: dryRun.behind ?? null,
  };
}
