import type { ComponentChildren } from 'preact';
import type { Resource, ResourceNode, Rollout } from '../../api/schemas.js';
import { sentence } from '../format/words.js';
import { namesOf } from '../model/members.js';
import {
  hasVersion,
  type NodeState,
  phraseOf,
  type RolloutNode,
  resultWords,
} from '../model/rollouts.js';
import { Marked } from '../parts/marks.js';
import { NodeLinks, Output } from '../parts/text.js';

const troubledNodes = ({ nodes }: Resource) =>
  nodes.filter(({ state, problem }) => state === 'behind' || problem !== undefined);

/** Shows a resource's failures and their output. Nodes with the same reason share one report. */
export function Failures({ resource }: { resource: Resource }) {
  const troubled = Map.groupBy(troubledNodes(resource), (node) => titleOf(node) + reasonOf(node));
  return (
    <div class="failures">
      {resource.rollout && <RolloutFailures rollout={resource.rollout} />}
      {[...troubled].map(([key, nodes]) => {
        const first = nodes[0] as ResourceNode;
        return (
          <Report key={key} reason={reasonOf(first)} output={outputOf(nodes)}>
            {titleOf(first)} <NodeLinks names={namesOf(nodes)} />
          </Report>
        );
      })}
    </div>
  );
}

const failureTitles: Partial<Record<NodeState, string>> = {
  failed: 'failed on',
  unhealthy: 'failed on',
  'undo-failed': 'could not be rolled back on',
  'still-down': 'did not fix the service on',
  rejected: 'was rejected by',
};

function RolloutFailures({ rollout }: { rollout: Rollout }) {
  const { action, version, nodes, end } = rollout;
  const failures = nodes.filter(({ state }) => state in failureTitles);
  const isExplained = failures.some(({ reason = '' }) => end?.reason?.includes(reason) ?? true);
  const groups = Map.groupBy(failures, ({ state, reason }) => `${state} ${reason}`);
  return (
    <>
      {end && end.result !== 'succeeded' && !isExplained && (
        <Report reason={end.reason}>
          The {phraseOf(rollout)} {resultWords[end.result]}
        </Report>
      )}
      {[...groups].map(([key, same]) => {
        const { state, reason } = same[0] as RolloutNode;
        return (
          <Report key={key} reason={reason} output={outputOf(same)}>
            {hasVersion(rollout) ? version : `The ${action}`} {failureTitles[state]}{' '}
            <NodeLinks names={namesOf(same)} />
          </Report>
        );
      })}
    </>
  );
}

function titleOf({ reconciliation, desired }: ResourceNode): string {
  if (reconciliation === undefined) return 'Out of sync on';
  return `Reconciliation to ${desired} ${reconciliation === 'failed' ? 'failed' : 'is waiting'} on`;
}

function reasonOf({ state, version, desired, reconciliation, problem }: ResourceNode): string {
  if (state !== 'behind' || reconciliation !== undefined) return problem ?? '';
  const difference = `has ${version ?? 'nothing'} instead of ${desired ?? 'the desired version'}`;
  return problem === undefined ? difference : `${difference}: ${problem}`;
}

const outputOf = (nodes: readonly (ResourceNode | RolloutNode)[]) =>
  nodes.find(({ output }) => output)?.output;

function Report(props: {
  reason: string | undefined;
  output?: string | undefined;
  children: ComponentChildren;
}) {
  return (
    <div class="stack report">
      <h3>
        <Marked mark="problem">{props.children}</Marked>
      </h3>
      {props.reason && <p>{sentence(props.reason)}</p>}
      {props.output && <Output>{props.output}</Output>}
    </div>
  );
}
