import { Fragment } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { Resource } from '../../api/schemas.js';
import { isComplete, kinds, now, resources } from '../agent/state.js';
import { parameter } from '../browser/route.js';
import { kindCommand } from '../format/commands.js';
import { count, pairs } from '../format/words.js';
import {
  activityText,
  brokenRollout,
  failureCount,
  keyOf,
  nounOf,
  progressText,
  recentFailure,
  resultWords,
  runningRollout,
  subjectOf,
} from '../model/rollouts.js';
import { Ago, Command, Headline } from '../parts/text.js';
import { Actions } from './actions.js';
import { Failures } from './failures.js';
import { Progress } from './progress.js';

/** Shows each resource's desired and actual versions, and the progress of its rollout. */
export function Releases() {
  const sorted = resources.value.toSorted((a, b) => rank(a) - rank(b));
  if (!sorted[0])
    return isComplete.value ? <NoResources /> : <Headline>Querying the nodes…</Headline>;
  return (
    <>
      <Headline>
        <Summary resource={sorted[0]} />
      </Headline>
      {sorted.map((resource) => (
        <ResourceSection key={keyOf(resource)} resource={resource} />
      ))}
    </>
  );
}

function rank(resource: Resource): number {
  const { inSync, total, stop } = resource.sync;
  if (runningRollout(resource) || silentCoordinator(resource)) return 0;
  if (recentFailure(resource, now.peek())) return 1;
  if (inSync < total) return 2;
  return stop ? 3 : 4;
}

/** The coordinator of a rollout that holds a node, but that only the node has reported. */
function silentCoordinator({ sync: { leasedTo }, rollout }: Resource): string | undefined {
  return leasedTo?.rollout === rollout?.id ? undefined : leasedTo?.coordinator;
}

/** `resource` is the one that most needs attention. */
function Summary({ resource }: { resource: Resource }) {
  const release = subjectOf(resource.name, resource.rollout);
  const running = runningRollout(resource);
  if (running) {
    const failures = failureCount(running);
    return (
      <>
        {release} {activityText(running)}: <span class="phrase">{progressText(running)}.</span>{' '}
        {failures > 0 && <span class="problem phrase">It failed on {count(failures)}.</span>}
      </>
    );
  }
  const { inSync, total, leasedTo, stop } = resource.sync;
  const coordinator = silentCoordinator(resource);
  if (coordinator)
    return (
      <>
        {coordinator} is coordinating a rollout of {resource.name}.
      </>
    );
  const broken = recentFailure(resource, now.value);
  if (broken)
    return (
      <>
        The {nounOf(broken)} of {release}{' '}
        <span class="problem">
          {resultWords[broken.end.result]}
          <Ago at={broken.end.at} />.
        </span>
      </>
    );
  // The nodes are asked less often than the coordinator, so their reports may predate the end.
  if (leasedTo && resource.rollout)
    return (
      <>
        The {nounOf(resource.rollout)} of {release} has ended.
      </>
    );
  if (inSync < total)
    return (
      <>
        {resource.name} is {stop && 'stopped, and '}
        <span class="problem">
          in sync on {inSync} of {count(total)}.
        </span>
      </>
    );
  return stop ? <>{resource.name} is stopped.</> : <>Every node runs the desired version.</>;
}

function ResourceSection({ resource }: { resource: Resource }) {
  const { name, kind, spec } = resource;
  const rollout = runningRollout(resource) ?? brokenRollout(resource);
  const section = useRef<HTMLElement>(null);
  const stop = resource.sync.stop;
  const isLinked = parameter('resource') === name;
  useEffect(() => {
    if (isLinked && section.current?.matches('.resource + .resource'))
      section.current.scrollIntoView();
  }, [isLinked]);
  return (
    <section ref={section} class="resource" aria-label={name}>
      <header>
        <h2>
          {name} <small class="hint">{kind.noun}</small>
        </h2>
        {spec ? (
          <p class="quiet">
            should be <b>{spec.version}</b> on{' '}
            {pairs(spec.to).join(' ') || 'all nodes that accept it'}. Rolled out by {spec.by}
            <Ago at={spec.at} />
          </p>
        ) : (
          <p class="quiet">No rollout has succeeded yet.</p>
        )}
        {stop && (
          <p class="quiet">
            Stopped by {stop.by}
            <Ago at={stop.atMs} />
          </p>
        )}
        <Actions resource={resource} />
      </header>
      <div class="columns">
        <div>
          <Versions resource={resource} />
          {rollout && <Progress rollout={rollout} />}
        </div>
        <Failures resource={resource} />
      </div>
    </section>
  );
}

function Versions({ resource }: { resource: Resource }) {
  const byVersion = Map.groupBy(resource.nodes, ({ state, version }) =>
    state === 'unknown' ? 'No response' : (version ?? 'No release'),
  );
  const versions = [...byVersion]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([version, nodes]) => {
      const row = { version, size: nodes.length };
      if (version === resource.spec?.version) return { ...row, look: 'desired', note: '' };
      if (version === runningRollout(resource)?.version)
        return { ...row, look: 'new', note: ', new' };
      return {
        ...row,
        look: 'other',
        note: nodes.every(({ state }) => state === 'behind') ? ', out of sync' : '',
      };
    });
  return (
    <>
      <div class="versions">
        {versions.map(({ version, size, look }) => (
          <i key={version} class={look} style={{ flexGrow: size }} />
        ))}
      </div>
      <p class="legend">
        {versions.map(({ version, size, note }) => (
          <span key={version}>
            <b>{version}</b> on {count(size)}
            {note}
          </span>
        ))}
      </p>
    </>
  );
}

function NoResources() {
  return (
    <div class="advice">
      <Headline>Nothing has been rolled out yet.</Headline>
      <p class="lead">
        tserf rolls out releases to your nodes, a few at a time, and rolls back automatically if a
        release fails.
      </p>
      {kinds.value.length === 0 && (
        <p>
          No node runs a rollout plugin. Add one to <code>handlers</code> in each node’s
          configuration.
        </p>
      )}
      {kinds.value.map(({ plugin, command, noun }) => (
        <Fragment key={plugin}>
          <h2>Roll out your first {noun}</h2>
          <Command>{kindCommand(command, ['-help'])}</Command>
        </Fragment>
      ))}
    </div>
  );
}
