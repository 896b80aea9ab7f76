import type { Rollout } from '../../api/schemas.js';
import { capitalize, count, exactTime, figure } from '../format/words.js';
import type { MarkName } from '../model/marks.js';
import {
  countOf,
  type NodeState,
  participantCount,
  phraseOf,
  type RolloutNode,
} from '../model/rollouts.js';
import { Cells } from '../parts/cells.js';
import { Marked } from '../parts/marks.js';
import { Ago, NodeLink } from '../parts/text.js';

interface Look {
  readonly mark: MarkName;
  readonly text: string;
}

/** Listed in column order. States with the same text share a column. */
const looks: Record<NodeState, Look> = {
  done: { mark: 'done', text: 'done' },
  unchanged: { mark: 'done', text: 'up to date' },
  migrating: { mark: 'updating', text: 'migrating' },
  applying: { mark: 'updating', text: 'installing' },
  undoing: { mark: 'updating', text: 'rolling back' },
  reverting: { mark: 'updating', text: 'rolling back' },
  unhealthy: { mark: 'problem', text: 'unhealthy' },
  failed: { mark: 'problem', text: 'failed' },
  unknown: { mark: 'problem', text: 'unknown state' },
  'still-down': { mark: 'problem', text: 'still down' },
  'undo-failed': { mark: 'failed', text: 'rollback failed' },
  undone: { mark: 'hollow', text: 'rolled back' },
  preparing: { mark: 'hollow', text: 'fetching' },
  waiting: { mark: 'hollow', text: 'waiting' },
  queued: { mark: 'hollow', text: 'waiting' },
  skipped: { mark: 'hollow', text: 'skipped' },
  unreachable: { mark: 'problem', text: 'unreachable' },
  rejected: { mark: 'problem', text: 'rejected it' },
};

/** Above this many nodes, they are shown as unlabeled cells. */
const namesLimit = 40;

/** Shows each node's state in a rollout. */
export function Progress({ rollout }: { rollout: Rollout }) {
  const { at, by, plan, pausedUntil, end } = rollout;
  const isRestart = rollout.action === 'restart';
  const isCrowded = rollout.nodes.length > namesLimit;
  const away = countOf(rollout, 'skipped', 'unreachable');
  return (
    <div class="progress">
      {pausedUntil !== undefined && (
        <p>
          <b>Paused after the canaries.</b> Unless it is promoted by {exactTime(pausedUntil)}, it is
          canceled.
        </p>
      )}
      <MigrationNote rollout={rollout} />
      <div class={isCrowded ? 'stages crowded' : 'stages'}>
        {stagesOf(rollout).map(({ mark, text, size, nodes }) => (
          <div key={text}>
            <h3>
              {capitalize(text)} <span class="quiet">{figure(size)}</span>
            </h3>
            {isCrowded ? (
              <Cells
                isTiny
                maxPixels={120}
                cells={nodes.map(({ name }) => ({ name, mark, text }))}
              />
            ) : (
              <NodeList mark={mark} nodes={nodes} hasEnded={end !== undefined} />
            )}
            {size > nodes.length && <p class="quiet">{figure(size - nodes.length)} not listed</p>}
          </div>
        ))}
      </div>
      <p class="quiet">
        The {phraseOf(rollout)} was {rollout.action === 'start' ? 'requested' : 'started'}
        <Ago at={at} /> by {by}
        {plan && `, ${count(plan.batch)} at a time`}.
        {!end &&
          plan &&
          plan.maxFailures < participantCount(rollout) &&
          ` After ${count(plan.maxFailures + 1, 'failure')}, it ${isRestart ? 'stops' : 'is rolled back'}.`}
        {!end &&
          !isRestart &&
          away > 0 &&
          ` If it succeeds, ${count(away)} will be updated on rejoining.`}
      </p>
    </div>
  );
}

/**
 * Shows a note for a migration that succeeded or whose result is unknown. Other results are visible
 * in the node's state.
 */
function MigrationNote({ rollout: { migration, end } }: { rollout: Rollout }) {
  if (migration?.state === 'unknown')
    return (
      <p>
        <b>
          The outcome of the migration on <NodeLink name={migration.node} /> is unknown.
        </b>{' '}
        Retrying the rollout reruns the migration.
      </p>
    );
  if (migration?.state !== 'succeeded') return null;
  return (
    <p>
      The migration has run on <NodeLink name={migration.node} />
      {end && !['succeeded', 'incomplete'].includes(end.result) && ', and was not undone'}.
    </p>
  );
}

function NodeList(props: { mark: MarkName; nodes: readonly RolloutNode[]; hasEnded: boolean }) {
  const noteOf = ({ state, phase, reason }: RolloutNode) => {
    // Only show the reason for skipped and unreachable nodes. Failure reasons are long, so they are
    // shown in separate reports.
    if (state === 'skipped' || state === 'unreachable') return reason;
    return props.hasEnded ? undefined : phase;
  };
  return (
    <ul>
      {props.nodes.map((node) => (
        <li key={node.name}>
          <Marked mark={props.mark}>
            <NodeLink name={node.name} /> <small class="hint">{noteOf(node)}</small>
          </Marked>
        </li>
      ))}
    </ul>
  );
}

/** Groups the targets by state. `size` includes the targets that aren't listed. */
function stagesOf(rollout: Rollout) {
  const present = (Object.keys(looks) as NodeState[]).filter((state) => rollout.counts[state]);
  const byText = Map.groupBy(present, (state) => textOf(looks[state], rollout));
  return [...byText].map(([text, states]) => ({
    text,
    mark: looks[states[0] as NodeState].mark,
    size: countOf(rollout, ...states),
    nodes: rollout.nodes.filter(({ state }) => states.includes(state)),
  }));
}

function textOf(look: Look, { action, end }: Rollout): string {
  const { mark } = look;
  const isRestarting = ['restart', 'start'].includes(action) && look === looks.applying;
  const text = isRestarting ? `${action}ing` : look.text;
  if (end === undefined) return text;
  if (text === 'waiting' || text === 'fetching') return 'not changed';
  return mark === 'updating' ? `was ${text}` : text;
}
