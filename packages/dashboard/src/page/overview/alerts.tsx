import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Resource } from '../../api/schemas.js';
import { now, resources } from '../agent/state.js';
import { isPhone } from '../browser/media.js';
import { linkTo } from '../browser/route.js';
import { dayMs, figure } from '../format/words.js';
import { type MarkName, urgentFirst } from '../model/marks.js';
import { failed, liveMembers, namesOf, problemText } from '../model/members.js';
import {
  activityText,
  brokenRollout,
  failuresOf,
  progressText,
  resultWords,
  runningRollout,
  subjectOf,
} from '../model/rollouts.js';
import { commonTag } from '../model/tags.js';
import { Button } from '../parts/controls.js';
import { Marked } from '../parts/marks.js';
import { Ago, NodeLinks, TagLink } from '../parts/text.js';

interface Alert {
  readonly key: string;
  readonly mark: MarkName;
  readonly text: ComponentChildren;
  readonly at: number | undefined;
}

/** What needs a look, one line for each cause. */
export function Alerts() {
  const [limit, setLimit] = useState(6);
  const all = [
    ...commonCause(),
    ...resources.value.flatMap((resource) => [...ofRollout(resource)]),
    ...ofNodes(),
  ].sort(urgentFirst);
  if (all.length === 0) return null;
  return (
    <ul class="alerts" aria-label="Alerts">
      {all.slice(0, limit).map(({ key, mark, text, at }) => (
        <li key={key}>
          <Marked mark={mark}>{text}</Marked>
          <span class="quiet">
            <Ago at={at} isShort={isPhone.value} />
          </span>
        </li>
      ))}
      {all.length > limit && (
        <li>
          <Button look="link" onClick={() => setLimit(all.length)}>
            Show {figure(all.length - limit)} more
          </Button>
        </li>
      )}
    </ul>
  );
}

function* commonCause(): Generator<Alert> {
  const tag = commonTag(failed.value);
  if (tag === undefined) return;
  const text = (
    <>
      All failed nodes have the tag <TagLink tag={tag} />:{' '}
      <NodeLinks names={namesOf(failed.value)} />.
    </>
  );
  yield { key: 'cause', mark: 'failed', text, at: failed.value[0]?.since };
}

function* ofRollout(resource: Resource): Generator<Alert> {
  const rollout = runningRollout(resource) ?? brokenRollout(resource);
  // After a day, only the view of the releases shows a failure.
  if (!rollout || (rollout.end && now.value - rollout.end.at > dayMs)) return;
  const { id, end, at } = rollout;
  const release = subjectOf(resource.name, rollout);
  const link = linkTo('releases', { resource: resource.name });
  const names = namesOf(failuresOf(rollout));
  if (end || names.length > 0) {
    const result =
      names.length > 0 ? (
        <>
          failed on <NodeLinks names={names} />
        </>
      ) : (
        end && resultWords[end.result]
      );
    const text = (
      <>
        {rollout.action === 'restart' && 'The restart of '}
        {release} {result}. <a href={link}>See why</a>
      </>
    );
    yield { key: `${id} failed`, mark: 'problem', text, at: end?.at };
  }
  if (!end) {
    const text = (
      <>
        {release} {activityText(rollout)}: <a href={link}>{progressText(rollout)}</a>.
      </>
    );
    yield { key: id, mark: 'updating', text, at };
  }
}

function* ofNodes(): Generator<Alert> {
  const all = liveMembers.value.flatMap(({ name, problems }) =>
    problems.map((problem) => ({ name, problem })),
  );
  for (const [key, cases] of Map.groupBy(all, ({ problem }) => problemText(problem))) {
    const [reason, ...others] = new Set(cases.map(({ problem }) => problem.reason?.split('\n')[0]));
    const times = cases.flatMap(({ problem }) => problem.since ?? []);
    const text = (
      <>
        {key} on <NodeLinks names={namesOf(cases)} />
        {reason && others.length === 0 ? `: ${reason}` : '.'}
      </>
    );
    yield { key, mark: 'problem', text, at: times.length > 0 ? Math.min(...times) : undefined };
  }
}
