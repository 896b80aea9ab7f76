import { ownName } from '../agent/state.js';
import { hasTwoColumns } from '../browser/media.js';
import { linkTo } from '../browser/route.js';
import { commandLine } from '../format/commands.js';
import { capital, figure, share } from '../format/words.js';
import { SmallMap } from '../map/map-view.js';
import {
  failed,
  hostAndPort,
  liveMembers,
  type Member,
  members,
  namesOf,
} from '../model/members.js';
import { Ago, Command, Headline, NodeLinks, Section } from '../parts/text.js';
import { Latest } from '../timeline/entries.js';
import { Alerts } from './alerts.js';
import { NodeList } from './node-list.js';

/** Is all well? If not: what is wrong, and since when? */
export function Overview() {
  return (
    <div class="columns">
      <div>
        <Summary />
        <Alerts />
        <NodeList />
      </div>
      {hasTwoColumns.value && (
        <div class="sticky">
          <SmallMap />
          <Section title="Latest" extra={<a href={linkTo('timeline')}>Timeline</a>}>
            <Latest />
          </Section>
        </div>
      )}
    </div>
  );
}

function Summary() {
  const [first, second] = members.value;
  if (first && !second) return <Alone member={first} />;
  const up = liveMembers.value.length;
  const troubled = liveMembers.value.filter(({ mark }) => mark === 'problem').length;
  return (
    <Headline>
      {capital(share(up, up + failed.value.length))} {up === 1 ? 'is' : 'are'} up.{' '}
      {failed.value.length > 0 ? (
        <span class="failed phrase">
          <Failures />
        </span>
      ) : (
        troubled > 0 && (
          <span class="problem phrase">
            {figure(troubled)} {troubled === 1 ? 'has' : 'have'} a problem.
          </span>
        )
      )}
    </Headline>
  );
}

function Failures() {
  const names = namesOf(failed.value);
  const at = failed.value[0]?.since;
  if (names.length === 1)
    return (
      <>
        <NodeLinks names={names} /> failed
        <Ago at={at} />.
      </>
    );
  if (names.length <= 3)
    return (
      <>
        <NodeLinks names={names} /> have failed.
      </>
    );
  return (
    <>
      {figure(names.length)} failed{at !== undefined && ', the last one'}
      <Ago at={at} />.
    </>
  );
}

function Alone({ member: { address, port } }: { member: Member }) {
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
