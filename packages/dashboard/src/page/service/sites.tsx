import type { Service } from '../../api/schemas.js';
import { sentence } from '../format/words.js';
import type { MarkName } from '../model/marks.js';
import { Marked } from '../parts/marks.js';
import { NodeLinks, Section } from '../parts/text.js';

type Site = NonNullable<Service['sites']>[number];

const siteMarks: Readonly<Record<Site['state'], MarkName>> = {
  up: 'up',
  down: 'problem',
  unknown: 'hollow',
};

/** Opens a site in a new tab. The agent only passes on the origins of http and https URLs. */
export function SiteLink({ url }: { url: string }) {
  return (
    <a class="site" href={url} target="_blank" rel="noreferrer">
      {new URL(url).host}
    </a>
  );
}

/** Links to each site of a service, and says on which load balancers it isn't up. */
export function Sites({ service: { sites = [] } }: { service: Service }) {
  if (sites.length === 0) return null;
  return (
    <Section title="Sites">
      <ul class="stack">
        {[...Map.groupBy(sites, ({ url }) => url)].map(([url, readings]) => {
          const worst =
            readings.find(({ state }) => state === 'down') ??
            readings.find(({ state }) => state !== 'up');
          return (
            <li key={url}>
              <Marked mark={siteMarks[worst?.state ?? 'up']}>
                <SiteLink url={url} />
                {worst && <Trouble site={worst} readings={readings} />}
              </Marked>
            </li>
          );
        })}
      </ul>
    </Section>
  );
}

function Trouble({ site, readings }: { site: Site; readings: readonly Site[] }) {
  const balancers = readings.flatMap(({ state, balancer }) =>
    state === site.state ? balancer : [],
  );
  const reason = [site.reason, site.hint].filter(Boolean).join('; ');
  return (
    <>
      {site.state === 'down' ? ' is down' : ' has no result'} on <NodeLinks names={balancers} />
      {reason ? `: ${sentence(reason)}` : '.'}
    </>
  );
}
