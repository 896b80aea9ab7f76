import type { ComponentChildren } from 'preact';
import type { Resource } from '../../api/schemas.js';
import { sentence } from '../format/words.js';
import { namesOf } from '../model/members.js';
import { brokenRollout, failuresOf, resultWords } from '../model/rollouts.js';
import { Marked } from '../parts/marks.js';
import { NodeLinks, Output } from '../parts/text.js';

export const troubledNodes = ({ nodes }: Resource) =>
  nodes.filter(({ state, problem }) => state === 'behind' || problem !== undefined);

/** What went wrong with a resource, and what it printed. Nodes with the same reason share one report. */
export function Failures({ resource }: { resource: Resource }) {
  const { rollout } = resource;
  const failures = rollout ? failuresOf(rollout) : [];
  const end = brokenRollout(resource)?.end;
  const troubled = Map.groupBy(troubledNodes(resource), ({ state, version, desired, problem }) =>
    [
      state === 'behind' &&
        `has ${version ?? 'nothing'} instead of ${desired ?? 'the desired version'}`,
      problem,
    ]
      .filter(Boolean)
      .join(': '),
  );
  return (
    <div class="failures">
      {end && failures.length === 0 && (
        <Report reason={end.reason}>
          The rollout of {rollout?.version} {resultWords[end.result]}
        </Report>
      )}
      {[...Map.groupBy(failures, ({ reason }) => reason)].map(([reason, nodes]) => (
        <Report key={reason} reason={reason} output={nodes.find(({ output }) => output)?.output}>
          {rollout?.version} failed on <NodeLinks names={namesOf(nodes)} />
        </Report>
      ))}
      {[...troubled].map(([reason, nodes]) => (
        <Report key={reason} reason={reason}>
          Out of sync on <NodeLinks names={namesOf(nodes)} />
        </Report>
      ))}
    </div>
  );
}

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
