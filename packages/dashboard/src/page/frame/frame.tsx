import { useLayoutEffect, useRef } from 'preact/hooks';
import { connection, ownName } from '../agent/state.js';
import { linkTo, view } from '../browser/route.js';
import { NodeView } from '../node/node-view.js';
import { DialogOutlet } from '../parts/dialog.js';
import { Marked } from '../parts/marks.js';
import { ServiceView } from '../service/service-view.js';
import { Lost, SignIn } from './no-connection.js';
import { currentTab, tabs, viewTitle } from './tabs.js';

/** The page layout, with the navigation, the connection status and the view selected by the URL. */
export function Frame() {
  const main = useRef<HTMLElement>(null);
  const tab = currentTab.value;
  const title = viewTitle.value;
  const DetailView = view.value === 'service' ? ServiceView : NodeView;
  useLayoutEffect(() => {
    // Reset the scroll position and focus on navigation, so that screen readers treat it as a new
    // page.
    return () => {
      scrollTo(0, 0);
      main.current?.focus({ preventScroll: true });
    };
  }, [tab, DetailView, title]);
  const state = connection.value;
  return (
    <>
      <header class="top">
        <a class="brand" href={linkTo('overview')}>
          <svg viewBox="0 0 20 20" fill="currentColor" aria-hidden="true">
            <circle cx="10" cy="10" r="8.75" fill="none" stroke="currentColor" stroke-width="1.5" />
            <circle cx="10" cy="10" r="2.6" />
            <circle cx="16.2" cy="3.8" r="2.4" />
          </svg>
          tserf
        </a>
        <nav aria-label="Views">
          {tabs.map((each) => (
            <a
              key={each.id}
              href={linkTo(each.id)}
              aria-current={each === tab ? 'page' : undefined}
            >
              {each.title}
            </a>
          ))}
        </nav>
        <p class="source" role="status">
          <Source />
        </p>
      </header>
      <main ref={main} tabIndex={-1}>
        {state === 'lost' && <Lost />}
        {state === 'needs token' && <SignIn />}
        {state !== 'needs token' && ownName.value !== '' && (
          <div class={state === 'live' ? '' : 'stale'}>
            {tab ? <tab.View /> : <DetailView key={title} name={title} />}
          </div>
        )}
      </main>
      <DialogOutlet />
    </>
  );
}

function Source() {
  switch (connection.value) {
    case 'live':
      return <Marked mark="up">Live from {ownName.value}</Marked>;
    case 'lost':
      return <Marked mark="outage">Disconnected</Marked>;
    case 'connecting':
      return <Marked mark="hollow">Connecting…</Marked>;
    case 'needs token':
      return <Marked mark="hollow">Not signed in</Marked>;
  }
}
