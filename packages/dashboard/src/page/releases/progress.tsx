import type { Rollout } from '../../api/schemas.js';
import { count } from '../format/words.js';
import type { MarkName } from '../model/marks.js';
import { namesOf } from '../model/members.js';
import { participants, type RolloutNode } from '../model/rollouts.js';
import { Cells } from '../parts/cells.js';
import { Marked } from '../parts/marks.js';
import { Ago, NodeLink, NodeLinks } from '../parts/text.js';

const looks: Record<RolloutNode['state'], { mark: MarkName; text: string }> = {
  new: { mark: 'hollow', text: 'waiting' },
  preparing: { mark: 'hollow', text: 'fetching' },
  waiting: { mark: 'hollow', text: 'waiting' },
  working: { mark: 'updating', text: 'installing' },
  checking: { mark: 'updating', text: 'checking' },
  done: { mark: 'done', text: 'done' },
  unchanged: { mark: 'done', text: 'had it' },
  failed: { mark: 'problem', text: 'failed' },
  undoing: { mark: 'updating', text: 'rolling back' },
  undone: { mark: 'hollow', text: 'rolled back' },
  'undo failed': { mark: 'failed', text: 'rollback failed' },
  absent: { mark: 'hollow', text: 'absent' },
};

/** Above this number, nodes are cells without a name. */
const namesLimit = 40;

/** Where each node stands in a rollout. */
export function Progress({ rollout }: { rollout: Rollout }) {
  const { version, at, by, plan, away, end } = rollout;
  const all = participants(rollout);
  const absent = namesOf(rollout.nodes.filter(({ state }) => state === 'absent'));
  const isCrowded = all.length > namesLimit;
  const lookOf = ({ name, state, phase }: RolloutNode) => {
    const { mark, text } = looks[state];
    if (end && (text === 'waiting' || text === 'fetching'))
      return { name, mark, text: 'not changed' };
    if (end && mark === 'updating') return { name, mark, text: `was ${text}` };
    const hasPhase = !isCrowded && (state === 'preparing' || state === 'working');
    return { name, mark, text: (hasPhase && phase) || text };
  };
  const counts = [...Map.groupBy(all.map(lookOf), ({ text }) => text)].map(
    ([text, same]) => `${same.length} ${text}`,
  );
  return (
    <div class="progress">
      {isCrowded && (
        <p>
          <b>{counts.join(', ')}</b>
        </p>
      )}
      <div class={isCrowded ? 'batches crowded' : 'batches'}>
        {batchesOf(rollout).map(([title, nodes]) => (
          <div key={title}>
            <h3>{title}</h3>
            {isCrowded ? (
              <Cells isTiny maxPixels={120} cells={nodes.map(lookOf)} />
            ) : (
              <ul>
                {nodes.map(lookOf).map(({ name, mark, text }) => (
                  <li key={name}>
                    <Marked mark={mark}>
                      <NodeLink name={name} /> <small class="hint">{text}</small>
                    </Marked>
                  </li>
                ))}
              </ul>
            )}
          </div>
        ))}
      </div>
      <p class="quiet">
        The rollout of {version} was started
        <Ago at={at} /> by {by}
        {plan && `, ${count(plan.batch)} at a time`}.
        {!end &&
          plan &&
          plan.maxFailures < all.length &&
          ` After ${count(plan.maxFailures + 1, 'failure')}, it is rolled back.`}
        {!end && away.length > 0 && (
          <>
            {' '}
            <NodeLinks names={away} /> will get it after coming back.
          </>
        )}
        {absent.length > 0 && (
          <>
            {' '}
            Left out: <NodeLinks names={absent} />.
          </>
        )}
      </p>
    </div>
  );
}

/** The nodes in the order in which they change. Batches overlap in time: a node begins as soon as another one is done. */
function batchesOf(rollout: Rollout) {
  const { canary, batch } = rollout.plan ?? { canary: 0, batch: Infinity };
  let changing = 0;
  const titleOf = ({ state }: RolloutNode) => {
    if (state === 'unchanged') return 'Unchanged';
    changing += 1;
    return changing <= canary
      ? 'Canary'
      : `Batch ${Math.floor((changing - canary - 1) / batch) + 1}`;
  };
  return [...Map.groupBy(participants(rollout), titleOf)];
}
