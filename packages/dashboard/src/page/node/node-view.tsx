import type { Detail } from '../../api/schemas.js';
import { useDetail } from '../agent/detail.js';
import { linkTo } from '../browser/route.js';
import {
  capitalize,
  count,
  exactTime,
  listParts,
  pairs,
  sentence,
  usageText,
} from '../format/words.js';
import { hostAndPort, type Member, membersByName } from '../model/members.js';
import { keyOf } from '../model/rollouts.js';
import { instanceLooks } from '../model/services.js';
import { MaintenanceEnd, MissingNodeRemedies } from '../parts/remedies.js';
import {
  Ago,
  Fact,
  Headline,
  MaintenanceText,
  Section,
  ServiceLink,
  TagLink,
} from '../parts/text.js';
import { Latest } from '../timeline/entries.js';
import { Checks, Warnings } from './checks.js';
import { Handlers } from './handlers.js';
import { Log } from './log.js';
import { Metrics } from './metrics.js';

/** Shows a node's health, details and log. */
export function NodeView({ name }: { name: string }) {
  const member = membersByName.value.get(name);
  const history = (
    <Section title="Timeline">
      <Latest node={name} />
    </Section>
  );
  return (
    <div class="node-view">
      <a class="back" href={linkTo('overview')}>
        Overview
      </a>
      {member ? (
        <>
          <Headline>
            <Summary member={member} />
          </Headline>
          <div class="columns">
            <div>
              <Remedies member={member} />
              <Warnings problems={member.problems} />
              <RemoteDetails name={name} />
            </div>
            <div>
              <About member={member} />
              {history}
            </div>
          </div>
        </>
      ) : (
        <>
          <Headline>There is no node named {name}.</Headline>
          <p class="lead">It may have been retired or left the cluster.</p>
          {history}
        </>
      )}
    </div>
  );
}

function Summary({ member }: { member: Member }) {
  const { name, status, condition, since, mark, troubles, maintenance } = member;
  const color = mark === 'outage' ? 'failed' : 'problem';
  if (maintenance)
    return (
      <>
        {name} is in <MaintenanceText maintenance={maintenance} />.
      </>
    );
  switch (condition) {
    case 'removed':
      return (
        <>
          {name} {status === 'left' ? 'left' : 'was removed from'} the cluster.
        </>
      );
    case 'failed':
    case 'stopped':
      return (
        <>
          {name}{' '}
          <span class={color}>
            {condition === 'failed' ? 'failed' : 'shut down'}
            <Ago at={since} />.
          </span>
        </>
      );
    case 'problem':
      return (
        <>
          {name} is up, but <span class={color}>{listParts(troubles)}.</span>
        </>
      );
    case 'drained':
      return <>{name} is up, but drained.</>;
    default:
      return (
        <>
          {name} is up and {condition === 'updating' ? 'is being updated' : 'reports no problems'}.
        </>
      );
  }
}

function Remedies({ member: { name, state } }: { member: Member }) {
  if (state === undefined || state === 'alive') return null;
  return (
    <Section title="What to do">
      <ul class="remedies">
        {state === 'maintenance' ? (
          <MaintenanceEnd node={name} />
        ) : (
          <MissingNodeRemedies node={name} />
        )}
      </ul>
    </Section>
  );
}

/** Shows the details that have to be fetched from the node itself. */
function RemoteDetails({ name }: { name: string }) {
  const { last, missing } = useDetail<Detail>('nodes', name);
  if (!last) {
    return (
      <Section title="Checks, handlers and log">
        <p class="quiet">{missing ? sentence(missing) : `Querying ${name}…`}</p>
      </Section>
    );
  }
  return (
    <div class={missing ? 'stale' : ''}>
      {missing && (
        <p class="section">
          {sentence(missing)} The data below is from {exactTime(last.at)}.
        </p>
      )}
      <Checks checks={last.checks} at={last.at} />
      <Handlers handlers={last.handlers} />
      <Metrics handlers={last.handlers} />
      <Log lines={last.log} />
    </div>
  );
}

function About({ member }: { member: Member }) {
  const { name, status, since, instances, releases, load, cores, memory, disk, maintenance } =
    member;
  const tags = pairs(member.tags).map((tag) => <TagLink key={tag} tag={tag} />);
  return (
    <Section title="About">
      <dl>
        <Fact name="Tags">
          <span class="tags">{tags.length > 0 ? tags : 'none'}</span>
        </Fact>
        {member.address && (
          <Fact name="Address">
            {hostAndPort(member)}
            {status === 'alive' && (
              <>
                , <a href={linkTo('map', { from: name })}>on the map</a>
              </>
            )}
          </Fact>
        )}
        {instances.length > 0 && (
          <Fact name="Services">
            {instances.map(({ service, instance }) => (
              <p key={service.name}>
                <ServiceLink name={service.name} />{' '}
                <span class="quiet">{instanceLooks[instance.state].word}</span>
              </p>
            ))}
          </Fact>
        )}
        {member.tserfVersion && <Fact name="Agent">tserf {member.tserfVersion}</Fact>}
        {maintenance && <Fact name="Maintenance">started by {maintenance.by}</Fact>}
        {releases.map(({ resource, here: { version, state, desired, problem } }) => (
          <Fact key={keyOf(resource)} name={capitalize(resource.kind.noun)}>
            <a href={linkTo('releases', { resource: resource.name })}>
              {resource.name} {version}
            </a>
            {state === 'behind' && desired && <span class="problem">, should be {desired}</span>}
            {problem && <p class="problem">{sentence(problem)}</p>}
          </Fact>
        ))}
        {status === 'alive' && load && cores !== undefined && (
          <Fact name="Load">
            {load.map((value) => value.toFixed(2)).join(', ')} on {count(cores, 'core')}
          </Fact>
        )}
        {memory && <Fact name="Memory">{usageText(memory)}</Fact>}
        {disk && <Fact name="Disk">{usageText(disk)}</Fact>}
        {since !== undefined && (
          <Fact name={status === 'alive' ? 'Up since' : 'Down since'}>
            {exactTime(since)},<Ago at={since} />
          </Fact>
        )}
      </dl>
    </Section>
  );
}
