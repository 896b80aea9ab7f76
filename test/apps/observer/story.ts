import { argumentsOf, type Command } from './episode.ts';
import {
  entrance,
  type Instance,
  type Output,
  type PlayedEpisode,
  seconds,
  type Timeline,
  visitsTo,
} from './timeline.ts';

type Line = readonly [atMs: number, text: string];

/** Tells what the observer did, and from `detailsFromMs` on, every change in what it saw. */
export function storyOf(timeline: Timeline, detailsFromMs = 0): string {
  const ofServers = timeline.servers.map((node) =>
    visitsTo(timeline, node).map(
      ({ atMs, answer, error }): Line => [
        atMs,
        `    ${node} answers: ${answer ? instanceText(answer) : error}`,
      ],
    ),
  );
  const ofStatus = timeline.statuses.map(
    ({ endMs, headline, serving, exitCode }): Line => [
      endMs,
      `    status: ${headline} (${serving} serving, exit ${exitCode})`,
    ],
  );
  const details = [...ofServers, ofStatus, visitorLines(timeline)].flatMap((lines) =>
    changesIn(lines.filter(([atMs]) => atMs >= detailsFromMs)),
  );
  return format([...timeline.episodes.flatMap(episodeLines), ...details]);
}

export function episodeText(episode: PlayedEpisode): string {
  return format(episodeLines(episode));
}

function episodeLines(episode: PlayedEpisode): Line[] {
  const { command, via, output, cancel, fault, when } = episode;
  const moment = when?.inHookOf && !when.afterMs ? `, during the hook of ${when.inHookOf}` : '';
  const lines: Line[] = [];
  if (episode.revokesKey)
    lines.push([episode.startMs, '! the key of all deploys so far is revoked']);
  if (command && output)
    lines.push(
      [output.startMs, `${via}$ ${commandText(command)}`],
      [output.endMs, outputText(command.type, output)],
    );
  if (cancel)
    lines.push(
      [cancel.startMs, `  cancel${moment}`],
      [cancel.endMs, outputText('cancel', { ...cancel, nodes: [] })],
    );
  if (fault)
    lines.push(
      [fault.startMs, `! ${fault.type} on ${fault.nodes.join(', ')}${moment}`],
      [fault.endMs, '! repaired'],
    );
  return lines;
}

function commandText(command: Command): string {
  const text = `tserf ${argumentsOf(command).join(' ')}`;
  if (command.type === 'set-secret') return `${text}  # ${command.value}`;
  if (command.type === 'restart' && command.setting) return `${text}  # ${command.setting}`;
  if (command.type !== 'deploy') return text;
  const { flaw = 'good', worksForMs, hookMs } = command;
  const notes = [
    flaw,
    worksForMs && `works for ${seconds(worksForMs)}`,
    hookMs && `hook takes ${seconds(hookMs)}`,
  ];
  return `${text}  # ${notes.filter(Boolean).join(', ')}`;
}

function instanceText({ version, secret, setting, worker }: Instance): string {
  if (worker === undefined) return version;
  return `${version} ${secret} (setting: ${setting}, worker: ${worker || 'none'})`;
}

function outputText(name: string, { exitCode, result, nodes, message }: Output): string {
  const states = nodes.map(
    ({ name, state, reason }) => `${name} ${state}${reason ? ` (${reason})` : ''}`,
  );
  const parts = [
    `${name} exits with ${exitCode}`,
    result,
    states.join(', '),
    exitCode !== 0 && message,
  ];
  return `  ${parts
    .filter(Boolean)
    .join('; ')
    .replace(/\s*\n\s*/g, ' ')}`;
}

/** Sums up each second, because the balancer alternates between its servers. */
function visitorLines(timeline: Timeline): Line[] {
  const bySecond = new Map<number, Set<string | undefined>>();
  for (const { atMs, answer, error } of visitsTo(timeline, entrance)) {
    const endMs = Math.ceil(atMs / 1_000) * 1_000;
    const text = answer ? `${answer.node} ${answer.version}` : error;
    bySecond.set(endMs, (bySecond.get(endMs) ?? new Set<string>()).add(text));
  }
  return [...bySecond].map(([atMs, seen]) => [
    atMs,
    `    visitors got: ${[...seen].sort().join(', ')}`,
  ]);
}

function changesIn(lines: readonly Line[]): Line[] {
  return lines.filter(([, text], index) => text !== lines[index - 1]?.[1]);
}

function format(lines: readonly Line[]): string {
  return lines
    .toSorted(([a], [b]) => a - b)
    .map(([atMs, text]) => `${new Date(atMs).toISOString().slice(11, 21)} ${text}`)
    .join('\n');
}
