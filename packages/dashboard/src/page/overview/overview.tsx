import { ownName, services } from '../agent/state.js';
import { hasTwoColumns } from '../browser/media.js';
import { linkTo } from '../browser/route.js';
import { commandLine } from '../format/commands.js';
import { SmallMap } from '../map/map-view.js';
import { hostAndPort, type Member, members } from '../model/members.js';
import { Command, Headline, Section } from '../parts/text.js';
import { Latest } from '../timeline/entries.js';
import { Alerts } from './alerts.js';
import { NodeList } from './node-list.js';
import { ServiceList } from './service-list.js';
import { Summary } from './summary.js';

/** Is everything OK for users? If not: what is wrong, and since when? */
export function Overview() {
  return services.value.length > 0 ? <WithServices /> : <WithoutServices />;
}

function WithServices() {
  return (
    <div class="overview">
      <Summary />
      <div class="columns">
        <ServiceList />
        <div>
          <Alerts />
          {hasTwoColumns.value && <LatestEntries />}
        </div>
      </div>
      <Section title="Nodes">
        <NodeList />
      </Section>
    </div>
  );
}

function WithoutServices() {
  const [first, second] = members.value;
  return (
    <div class="columns">
      <div>
        {first && !second ? <Alone member={first} /> : <Summary />}
        <Alerts />
        <NodeList />
      </div>
      {hasTwoColumns.value && (
        <div class="sticky">
          <SmallMap />
          <LatestEntries />
        </div>
      )}
    </div>
  );
}

function LatestEntries() {
  return (
    <Section title="Latest" extra={<a href={linkTo('timeline')}>Timeline</a>}>
      <Latest />
    </Section>
  );
}

function Alone({ member: { address = '', port } }: { member: Member }) {
  return (
    <div class="advice">
      <Headline>This agent is alone.</Headline>
      <p class="lead">
        {ownName.value} runs, but knows no other node yet. As soon as one joins, it appears here.
      </p>
      <h2>Start another agent</h2>
      <Command>{commandLine('agent', [`-join=${hostAndPort({ address, port })}`])}</Command>
      <h2>Or join an agent that runs already</h2>
      <Command>tserf join ADDRESS</Command>
      <p class="lead">
        {/^127\.|^::1$/.test(address)
          ? 'Other machines cannot reach this agent: set “bind” to an address in their network.'
          : `If an agent cannot join, a firewall is the usual cause: it must let port ${port} through, both UDP and TCP.`}
      </p>
    </div>
  );
}
