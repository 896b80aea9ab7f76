import { alignColumns, countNodes, type Result, showValue } from '@tserf/command';
import type { Status } from '../protocol/requests.js';
import { statusJson } from './json.js';

type NodeStatus = Status[number]['nodes'][number];

/** The output of `status`, for one resource or for all. The exit code is 1 unless every node is in sync. */
export function statusResult(all: Status, resource: string | undefined): Result {
  const status = all
    .map((each) => ({ ...each, nodes: each.nodes.filter(isInvolved) }))
    .filter(({ nodes }) => nodes.length > 0);
  const none = `No node has ${resource === undefined ? 'anything' : showValue(resource)}`;
  return {
    text: status.map(resourceText).join('\n\n') || none,
    json: statusJson(status),
    exitCode: status.every(({ nodes }) => nodes.every(isInSync)) ? 0 : 1,
  };
}

function resourceText({ resource, nodes }: Status[number]): string {
  const coordinator = nodes.find((node) => node.coordinator !== undefined)?.coordinator;
  const state =
    coordinator === undefined
      ? `in sync on ${nodes.filter(isInSync).length} of ${countNodes(nodes.length)}`
      : `${coordinator} coordinates a rollout`;
  const rows = nodes.map(({ name, version = '-', desired, isCurrent, phase, problem }) => {
    const drift = isCurrent || coordinator !== undefined ? undefined : `desired: ${desired}`;
    const notes = [drift, phase ?? problem].filter((note) => note !== undefined);
    return [`  ${name}`, version, notes.join('; ')].map(showValue);
  });
  return [showValue(`${resource}: ${state}`), alignColumns(rows)].join('\n').replace(/ +$/gm, '');
}

/** The other nodes would accept the resource, but neither have it nor should have it. */
function isInvolved({ version, desired, phase }: NodeStatus): boolean {
  return (version ?? desired ?? phase) !== undefined;
}

function isInSync({ isCurrent, problem }: NodeStatus): boolean {
  return isCurrent && problem === undefined;
}
