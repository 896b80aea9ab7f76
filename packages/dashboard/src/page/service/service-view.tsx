import type { ComponentChildren } from 'preact';
import type { Service, ServiceDetail } from '../../api/schemas.js';
import { useDetail } from '../agent/detail.js';
import { services } from '../agent/state.js';
import { linkTo } from '../browser/route.js';
import { figure, latency, percent, sentence, share } from '../format/words.js';
import { membersByName, namesOf } from '../model/members.js';
import {
  nodesInState,
  resourceOf,
  serviceLooks,
  servingText,
  versionsText,
} from '../model/services.js';
import { Banner } from '../parts/banner.js';
import { Marked } from '../parts/marks.js';
import { Minutes } from '../parts/minutes.js';
import { Headline, NodeLinks, Output, Section } from '../parts/text.js';
import { Latest } from '../timeline/entries.js';
import { Downtime, failureOn, OtherCauses } from './causes.js';
import { Remedies } from './remedies.js';
import { ServiceNodes } from './service-nodes.js';
import { Sites } from './sites.js';

/** Maximum number of distinct outputs or warnings to show. The rest are on the node pages. */
const reportLimit = 5;

/** Shows a service's health, the causes of any problems, and suggested fixes. */
export function ServiceView({ name }: { name: string }) {
  const service = services.value.find((each) => each.name === name);
  const { last } = useDetail<ServiceDetail>('services', name);
  return (
    <div class="service-view">
      <a class="back" href={linkTo('overview')}>
        Overview
      </a>
      {service ? (
        <>
          <Summary service={service} />
          <div class="columns">
            <div>
              <FailingChecks service={service} />
              <Warnings service={service} />
              <div class="later">
                <Sites service={service} />
                <Figures service={service} />
                <Section title="Nodes">
                  <ServiceNodes service={service} checks={last?.checks ?? []} />
                </Section>
              </div>
            </div>
            <div>
              <Remedies service={service} />
              <div class="later">
                <Section title="Timeline">
                  <Latest service={name} />
                </Section>
              </div>
            </div>
          </div>
        </>
      ) : (
        <Headline>There is no service named {name}.</Headline>
      )}
    </div>
  );
}

function Summary({ service }: { service: Service }) {
  const { name, state, reason, serving, total } = service;
  const { mark, word } = serviceLooks[state];
  return (
    <Banner mark={mark} title={`${state === 'unknown' ? 'The state of ' : ''}${name} is ${word}.`}>
      {state === 'outage' && <Downtime service={service} />}
      {state === 'unchecked'
        ? `It receives requests on ${share(serving, total)}, but has no health check, so a failure would go unnoticed.`
        : serving > 0 &&
          `It is ${state === 'degraded' ? 'still ' : ''}serving on ${share(serving, total)}.`}
      {reason !== undefined && `No node is known to serve it, and ${reason}.`}
      {state === 'undeployed' && 'No node has a release.'} <OtherCauses service={service} />
    </Banner>
  );
}

/** Nodes with the same output share one report. */
function FailingChecks({ service }: { service: Service }) {
  const down = nodesInState('down', service);
  if (down.length === 0) return null;
  const byOutput = Map.groupBy(down, (node) => failureOn(node, service)?.reason);
  return (
    <Section title="Failing check">
      <ul class="remedies">
        {[...byOutput].slice(0, reportLimit).map(([output, names]) => (
          <li key={output}>
            <p>
              On <NodeLinks names={names} />
              {output ? ':' : ', no output has been reported.'}
            </p>
            {output && <Output>{output}</Output>}
          </li>
        ))}
      </ul>
    </Section>
  );
}

/** The warnings about the service itself, and those about its nodes, such as a full disk. */
function Warnings({ service }: { service: Service }) {
  const otherServices = new Set(namesOf(services.value.filter((each) => each !== service)));
  const warnings = service.nodes.flatMap(({ node }) =>
    (membersByName.value.get(node)?.problems ?? [])
      .filter(({ kind, name }) => kind === 'warning' && !otherServices.has(name))
      .map(({ name, reason = `Warning (${name})` }) => ({ name: node, reason })),
  );
  if (warnings.length + service.warnings.length === 0) return null;
  const byReason = Map.groupBy(warnings, ({ reason }) => reason);
  return (
    <Section title="Warnings">
      <ul class="stack">
        {service.warnings.map(({ name, message }) => (
          <li key={name}>
            <Marked mark="problem">
              {service.name}: {message}
            </Marked>
          </li>
        ))}
        {[...byReason].slice(0, reportLimit).map(([reason, cases]) => (
          <li key={reason}>
            <Marked mark="problem">
              <NodeLinks names={namesOf(cases)} />: {sentence(reason)}
            </Marked>
          </li>
        ))}
      </ul>
    </Section>
  );
}

function Figures({ service }: { service: Service }) {
  const { name, total, versions, checks } = service;
  const periods = { '24 hours': checks?.day, '7 days': checks?.week, '30 days': checks?.month };
  const version = versionsText(service);
  return (
    <Section title="Availability">
      <dl class="figures">
        <Figure name="Serving">
          {servingText(service)} of {figure(total)}
        </Figure>
        {versions.length > 0 && (
          <Figure name="Version">
            {resourceOf(service) ? (
              <a href={linkTo('releases', { resource: name })}>{version}</a>
            ) : (
              version
            )}
          </Figure>
        )}
        <Figure name="Response time">{latency(checks?.responseMs)}</Figure>
        {Object.entries(periods).map(([period, passed]) => (
          <Figure key={period} name={period}>
            {passed === undefined ? '–' : percent(passed)}
          </Figure>
        ))}
      </dl>
      {checks && (
        <div class="stack">
          <Minutes results={checks.lastHour} />
          <p class="hint">
            Percentages show how many checks passed on live nodes. Each bar is one minute of the
            last hour: red if the check failed on all nodes, amber if it failed on some.
            {nodesInState('rejected', service).length > 0 &&
              ' A check can pass on a node that gets no requests from its load balancer.'}
          </p>
        </div>
      )}
    </Section>
  );
}

function Figure({ name, children }: { name: string; children: ComponentChildren }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}
