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

/** Shows whether users are affected by any problem, and since when. */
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
      <Headline>This agent has no peers yet.</Headline>
      <p class="lead">
        {ownName.value} is running, but no other node has joined. New nodes will appear here.
      </p>
      <h2>Start another agent</h2>
      <Command>{commandLine('agent', [`-join=${hostAndPort({ address, port })}`])}</Command>
      <h2>Or join a running agent</h2>
      <Command>tserf join ADDRESS</Command>
      <p class="lead">
        {/^127\.|^::1$/.test(address)
          ? 'Other machines cannot reach this agent: set “bind” to an address in their network.'
          : `If an agent cannot join, the usual cause is a firewall. Allow both UDP and TCP on port ${port}.`}
      </p>
    </div>
  );
}
