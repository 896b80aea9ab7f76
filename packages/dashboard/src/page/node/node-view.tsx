import { linkTo } from '../browser/route.js';
import { commandLine } from '../format/commands.js';
import { capital, count, exactTime, listed, pairs, sentence } from '../format/words.js';
import { hostAndPort, type Member, membersByName } from '../model/members.js';
import { keyOf } from '../model/rollouts.js';
import { Ago, Command, Fact, Headline, Section, TagLink } from '../parts/text.js';
import { Latest } from '../timeline/entries.js';
import { Checks, Warnings } from './checks.js';
import { useDetail } from './detail.js';
import { Handlers } from './handlers.js';
import { Log } from './log.js';
import { Metrics } from './metrics.js';
import { RoundTrips } from './round-trips.js';

/** Is this node healthy, since when not, and what does its log say? */
export function NodeView({ name }: { name: string }) {
  const member = membersByName.value.get(name);
  const history = (
    <Section title="What happened here">
      <Latest node={name} />
    </Section>
  );
  return (
    <div class="node-view">
      <a class="back" href={linkTo('overview')}>
        All nodes
      </a>
      {member ? (
        <>
          <Headline>
            <Summary member={member} />
          </Headline>
          <div class="columns">
            <div>
              {member.status === 'failed' && <Remedy name={name} />}
              <Warnings problems={member.problems} />
              <Inside name={name} />
            </div>
            <div>
              <About member={member} />
              {member.status === 'alive' && <RoundTrips from={member} />}
              {history}
            </div>
          </div>
        </>
      ) : (
        <>
          <Headline>There is no node called {name}.</Headline>
          <p class="lead">
            A node that stays away is removed from the list, by default after 24 hours.
          </p>
          {history}
        </>
      )}
    </div>
  );
}

function Summary({ member: { name, status, since, mark, troubles } }: { member: Member }) {
  if (status === 'leaving') return <>{name} is leaving.</>;
  if (status !== 'alive')
    return (
      <>
        {name}{' '}
        <span class={status}>
          {status}
          <Ago at={since} />.
        </span>
      </>
    );
  if (mark === 'problem')
    return (
      <>
        {name} is up, but <span class="problem">{listed(troubles)}.</span>
      </>
    );
  return (
    <>
      {name} is up and {mark === 'updating' ? 'is being updated' : 'reports no problem'}.
    </>
  );
}

function Remedy({ name }: { name: string }) {
  return (
    <Section title="What to do">
      <div class="stack">
        <p>The other nodes cannot reach it. Check the machine, its network and its agent:</p>
        <Command>systemctl status tserf</Command>
        <p>If the machine is gone for good, remove it from the list:</p>
        <Command>{commandLine('force-leave', ['-prune'], name)}</Command>
      </div>
    </Section>
  );
}

/** What only the node itself knows. */
function Inside({ name }: { name: string }) {
  const { last, missing } = useDetail(name);
  if (!last) {
    return (
      <Section title="Checks, handlers and log">
        <p class="quiet">{missing ? sentence(missing) : `Asking ${name}…`}</p>
      </Section>
    );
  }
  return (
    <div class={missing ? 'stale' : ''}>
      {missing && (
        <p class="section">
          {sentence(missing)} What follows is from {exactTime(last.at)}.
        </p>
      )}
      <Checks services={last.services} at={last.at} />
      <Handlers handlers={last.handlers} />
      <Metrics handlers={last.handlers} />
      <Log lines={last.log} />
    </div>
  );
}

function About({ member }: { member: Member }) {
  const { status, since, releases, load, cores } = member;
  const tags = pairs(member.tags).map((tag) => <TagLink key={tag} tag={tag} />);
  return (
    <Section title="About">
      <dl>
        <Fact name="Tags">
          <span class="tags">{tags.length > 0 ? tags : 'none'}</span>
        </Fact>
        <Fact name="Address">{hostAndPort(member)}</Fact>
        {releases.map(({ resource, here: { version, state, desired, problem } }) => (
          <Fact key={keyOf(resource)} name={capital(resource.kind.noun)}>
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
        {since !== undefined && (
          <Fact name={status === 'alive' ? 'Up since' : 'Away since'}>
            {exactTime(since)},<Ago at={since} />
          </Fact>
        )}
      </dl>
    </Section>
  );
}
