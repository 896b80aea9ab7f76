import { useEffect, useRef } from 'preact/hooks';
import type { App } from '../../api/schemas.js';
import { apps, isComplete } from '../agent/state.js';
import { parameter } from '../browser/route.js';
import { count, pairs } from '../format/words.js';
import {
  activityText,
  brokenRollout,
  failuresOf,
  progressText,
  releaseName,
  resultWords,
  runningRollout,
} from '../model/rollouts.js';
import { Ago, Command, Headline, Output } from '../parts/text.js';
import { Actions } from './actions.js';
import { Failures, troubledNodes } from './failures.js';
import { Progress } from './progress.js';

/** What should run, what does run where, and how far is the rollout? */
export function Releases() {
  const sorted = apps.value.toSorted((a, b) => rank(a) - rank(b));
  if (!sorted[0]) return isComplete.value ? <NoApps /> : <Headline>Asking the nodes…</Headline>;
  return (
    <>
      <Headline>
        <Summary app={sorted[0]} />
      </Headline>
      {sorted.map((app) => (
        <AppSection key={app.name} app={app} />
      ))}
    </>
  );
}

function rank(app: App): number {
  if (runningRollout(app)) return 0;
  if (brokenRollout(app)) return 1;
  return troubledNodes(app).length > 0 ? 2 : 3;
}

/** `app` is the one that needs a look most. */
function Summary({ app }: { app: App }) {
  const release = releaseName(app.name, app.rollout?.version);
  const running = runningRollout(app);
  if (running) {
    const failures = failuresOf(running).length;
    return (
      <>
        {release} {activityText(running)}: <span class="phrase">{progressText(running)}.</span>{' '}
        {failures > 0 && <span class="problem phrase">It failed on {count(failures)}.</span>}
      </>
    );
  }
  const end = brokenRollout(app)?.end;
  if (end)
    return (
      <>
        The rollout of {release}{' '}
        <span class="problem">
          {resultWords[end.result]}
          <Ago at={end.at} />.
        </span>
      </>
    );
  const troubled = troubledNodes(app).length;
  if (troubled > 0)
    return (
      <>
        {app.name} is <span class="problem">out of sync on {count(troubled)}.</span>
      </>
    );
  const isKnown = apps.value.every(({ nodes }) => nodes.every(({ state }) => state !== 'unknown'));
  return <>Every node {!isKnown && 'that answers '}runs what it should.</>;
}

function AppSection({ app }: { app: App }) {
  const { name, kind, spec } = app;
  const rollout = runningRollout(app) ?? brokenRollout(app);
  const section = useRef<HTMLElement>(null);
  const isLinked = parameter('app') === name;
  useEffect(() => {
    if (isLinked && section.current?.matches('.app + .app')) section.current.scrollIntoView();
  }, [isLinked]);
  return (
    <section ref={section} class="app" aria-label={name}>
      <header>
        <h2>{name}</h2>
        {spec ? (
          <p class="quiet">
            should be <b>{spec.version}</b> on{' '}
            {pairs(spec.to).join(' ') || 'all nodes that accept it'}.{' '}
            {kind === 'app' ? 'Deployed' : 'Pushed'} by {spec.by}
            <Ago at={spec.at} />
          </p>
        ) : (
          <p class="quiet">No rollout has succeeded yet.</p>
        )}
        <Actions app={app} />
      </header>
      <div class="columns">
        <div>
          <Versions app={app} />
          {rollout && <Progress rollout={rollout} />}
        </div>
        <Failures app={app} />
      </div>
    </section>
  );
}

function Versions({ app }: { app: App }) {
  const byVersion = Map.groupBy(app.nodes, ({ state, version }) =>
    state === 'unknown' ? 'No answer' : (version ?? 'Nothing'),
  );
  const versions = [...byVersion]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([version, nodes]) => {
      const row = { version, size: nodes.length };
      if (version === app.spec?.version) return { ...row, look: 'desired', note: '' };
      if (version === runningRollout(app)?.version) return { ...row, look: 'new', note: ', new' };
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

const example = `handlers:
  - use: "@tserf/handlers/deploy"
    with:
      root: /srv/shop
      after: systemctl restart shop
      health: http://127.0.0.1:8080/`;

function NoApps() {
  return (
    <div class="advice">
      <Headline>Nothing has been deployed yet.</Headline>
      <p class="lead">
        tserf installs releases on your nodes, a few at a time, and rolls back by itself when one
        does not work.
      </p>
      <h2>Say in the configuration of a node which app it accepts</h2>
      <Output>{example}</Output>
      <h2>Then install a release</h2>
      <Command>tserf deploy shop 1.0 -artifact=shop.tar.gz</Command>
    </div>
  );
}
