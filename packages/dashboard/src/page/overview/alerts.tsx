import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Resource } from '../../api/schemas.js';
import { now, resources, services } from '../agent/state.js';
import { linkTo, linkToService } from '../browser/route.js';
import { figure, listParts } from '../format/words.js';
import { type MarkName, urgentFirst } from '../model/marks.js';
import { type Member, members, namesOf, problemText } from '../model/members.js';
import {
  activityText,
  failuresOf,
  hasVersion,
  progressText,
  recentFailure,
  resultWords,
  runningRollout,
  subjectOf,
  wasRolledBack,
} from '../model/rollouts.js';
import { isOutageCause } from '../model/services.js';
import { commonTag } from '../model/tags.js';
import { Button } from '../parts/controls.js';
import { Marked } from '../parts/marks.js';
import { Ago, MaintenanceText, NodeLink, NodeLinks, Section, TagLink } from '../parts/text.js';

interface Alert {
  readonly key: string;
  readonly mark: MarkName;
  readonly text: ComponentChildren;
  /** The effect on users. */
  readonly impact?: ComponentChildren;
  readonly at: number | undefined;
}

/** Lists the problems other than service states, one line per cause. */
export function Alerts() {
  const [limit, setLimit] = useState(5);
  const all = [
    ...missingNodeAlerts(),
    ...maintenanceAlerts(),
    ...resources.value.flatMap((resource) => [...rolloutAlerts(resource)]),
    ...serviceAlerts(),
    ...nodeAlerts(),
  ].sort(urgentFirst);
  if (all.length === 0) return null;
  return (
    <Section title={services.value[0]?.state === 'outage' ? 'Other alerts' : 'Alerts'}>
      <ul class="alerts">
        {all.slice(0, limit).map(({ key, mark, text, impact, at }) => (
          <li key={key}>
            <Marked mark={mark}>
              {text} {impact && <span class="hint quiet">{impact}</span>}
            </Marked>
            <span class="quiet">
              <Ago at={at} isShort />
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
    </Section>
  );
}

/** Nodes whose absence causes an outage get a separate alert. */
function* missingNodeAlerts(): Generator<Alert> {
  const all = members.value.filter(({ state }) => state === 'failed' || state === 'stopped');
  for (const [key, missing] of Map.groupBy(all, ({ state, mark }) => `${state} ${mark}`)) {
    const { state, mark } = missing[0] as Member;
    const tag = commonTag(missing);
    const text = (
      <>
        <NodeLinks names={namesOf(missing)} /> {state === 'failed' ? 'failed' : 'shut down'}
        {missing.every(({ isOverdue }) => isOverdue) && ' and did not come back'}.{' '}
        {tag && (
          <>
            All of them have the tag <TagLink tag={tag} />.
          </>
        )}
      </>
    );
    const at = Math.max(...missing.map(({ since }) => since ?? 0)) || undefined;
    yield { key, mark, text, impact: impactOf(missing), at };
  }
}

/** Describes how the missing nodes affect their services. */
function impactOf(missing: readonly Member[]): string | undefined {
  const instances = missing.flatMap((member) => member.instances);
  const describe = (some: typeof instances, predicate: string) => {
    const names = [...new Set(some.map(({ service }) => service.name))];
    if (names.length === 0) return undefined;
    return `${listParts(names).join('')} ${names.length === 1 ? 'is' : 'are'} ${predicate}.`;
  };
  const served = instances.filter(({ service }) => service.serving > 0);
  return (
    describe(instances.filter(isOutageCause), 'down') ??
    describe(served, 'still serving on other nodes')
  );
}

function* maintenanceAlerts(): Generator<Alert> {
  for (const { name, maintenance } of members.value) {
    if (!maintenance) continue;
    const text = (
      <>
        <NodeLink name={name} /> is in <MaintenanceText maintenance={maintenance} />
      </>
    );
    yield { key: `maintenance ${name}`, mark: 'paused', text, at: undefined };
  }
}

function* rolloutAlerts(resource: Resource): Generator<Alert> {
  const rollout = runningRollout(resource) ?? recentFailure(resource, now.value);
  if (!rollout) return;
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
        {!hasVersion(rollout) && `The ${rollout.action} of `}
        {release} {result}. <a href={link}>See why</a>
      </>
    );
    const impact =
      hasVersion(rollout) &&
      wasRolledBack(rollout) &&
      `It was rolled back${resource.spec ? ` to ${resource.spec.version}` : ''}.`;
    yield { key: `${id} failed`, mark: 'problem', text, impact, at: end?.at };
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

function* serviceAlerts(): Generator<Alert> {
  for (const { name: service, warnings } of services.value)
    for (const { name, message } of warnings) {
      const text = (
        <>
          <a href={linkToService(service)}>{service}</a>: {message}
        </>
      );
      yield { key: `${name} of ${service}`, mark: 'problem', text, at: undefined };
    }
}

function* nodeAlerts(): Generator<Alert> {
  const all = members.value
    .filter(({ state }) => state === 'alive')
    .flatMap(({ name, problems }) => problems.map((problem) => ({ name, problem })))
    .filter(({ problem }) => problem.kind !== 'service');
  for (const [key, cases] of Map.groupBy(all, ({ problem }) => problemText(problem))) {
    const [reason, ...others] = new Set(cases.map(({ problem }) => problem.reason?.split('\n')[0]));
    const times = cases.flatMap(({ problem }) => problem.since ?? []);
    const { problem } = cases[0] as (typeof cases)[number];
    const isWarning = problem.kind === 'warning';
    const text = (
      <>
        {isWarning ? 'Warning' : key} on <NodeLinks names={namesOf(cases)} />
        {isWarning && ` (${problem.name})`}
        {reason && others.length === 0 ? `: ${reason}` : '.'}
      </>
    );
    yield { key, mark: 'problem', text, at: times.length > 0 ? Math.min(...times) : undefined };
  }
}
