import { useState } from 'preact/hooks';
import type { Service } from '../../api/schemas.js';
import { services } from '../agent/state.js';
import { isPhone } from '../browser/media.js';
import { linkToService } from '../browser/route.js';
import { capitalize, figure, latency, percent } from '../format/words.js';
import { serviceLooks, servingText, versionsText } from '../model/services.js';
import { Button } from '../parts/controls.js';
import { Marked } from '../parts/marks.js';
import { Minutes } from '../parts/minutes.js';
import { Section } from '../parts/text.js';
import { Causes } from '../service/causes.js';
import { SiteLink } from '../service/sites.js';

/** More rows would push the alerts and nodes off the screen. */
const limits = { phone: 5, desktop: 10 };

/** Captions for the fixed-width columns at the end of each row. */
const captions = (
  <p class="service-captions" aria-hidden="true">
    <span class="hour">Last hour</span>
    <span>24 hours</span>
    <span>Response</span>
  </p>
);

/** A row for each service, worst first. */
export function ServiceList() {
  const [showsAll, setShowsAll] = useState(false);
  const all = services.value;
  const limit = limits[isPhone.value ? 'phone' : 'desktop'];
  // Don't hide a single row, since the "Show more" button takes up just as much space.
  const shown = showsAll || all.length <= limit + 1 ? all : all.slice(0, limit);
  return (
    <Section title="Services" extra={captions}>
      <ul class="services">
        {shown.map((service) => (
          <Row key={service.name} service={service} />
        ))}
      </ul>
      {all.length > shown.length && (
        <p class="more-services">
          <Button look="link" onClick={() => setShowsAll(true)}>
            Show {figure(all.length - shown.length)} more
          </Button>
        </p>
      )}
    </Section>
  );
}

function Row({ service }: { service: Service }) {
  const { name, state, serving, total, checks } = service;
  const { mark, word, color } = serviceLooks[state];
  const site = service.sites?.[0];
  return (
    <li class={state === 'outage' ? 'outage' : ''}>
      <p class="service">
        <Marked mark={mark}>
          <a class="name" href={linkToService(name)}>
            {name}
          </a>
          {site && <SiteLink url={site.url} />}
        </Marked>
      </p>
      <p class={`state ${color}`}>{capitalize(word)}</p>
      <p class="serving">
        {servingText(service)}/{figure(total)} serving
      </p>
      <p class="version quiet">{versionsText(service)}</p>
      <p class="hour" title="Health checks in the last hour">
        {checks && <Minutes results={checks.lastHour} />}
      </p>
      <p class="number" title="Availability in the last 24 hours">
        {checks?.day !== undefined && percent(checks.day)}
      </p>
      <p class="number" title="Median response time">
        {checks?.responseMs !== undefined && latency(checks.responseMs)}
      </p>
      {serving < total && state !== 'undeployed' && (
        <p class="causes">
          <Causes service={service} />
        </p>
      )}
    </li>
  );
}
