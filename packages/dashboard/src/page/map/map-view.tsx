import { createSender } from '../agent/sending.js';
import { ownName, refusals } from '../agent/state.js';
import { prefersReducedMotion } from '../browser/media.js';
import { linkTo, linkToNode, parameter, setParameter } from '../browser/route.js';
import { latency, share } from '../format/words.js';
import {
  distancesFrom,
  liveMembers,
  type Member,
  members,
  membersByName,
  namesOf,
} from '../model/members.js';
import { roleKey, siteKey } from '../model/tags.js';
import { Button } from '../parts/controls.js';
import { Failure, Refusal } from '../parts/dialog.js';
import { Ago, Headline, NodeLink, NodeLinks } from '../parts/text.js';
import { Distances } from './distances.js';
import { Player, progressText, slownessText } from './player.js';
import { Radar } from './radar.js';
import { RoundTrips } from './round-trips.js';
import { play, position, spread } from './spread.js';

const open = ({ name }: Member) => location.assign(linkToNode(name));

/** Shows the round-trip times to all nodes, and how fast a message reaches them. */
export function MapView() {
  const center =
    membersByName.value.get(parameter('from')) ?? membersByName.value.get(ownName.value);
  if (!center) return null;
  const tag = siteKey.value ?? roleKey.value;
  const unmeasured = members.value.filter(
    ({ coordinate, status }) => !coordinate && status !== 'left' && status !== 'none',
  );
  const pick = (member: Member) =>
    member.status === 'alive' && member !== center
      ? setParameter('from', member.name)
      : open(member);
  return (
    <>
      <Headline>
        <Summary center={center} />
      </Headline>
      <p class="lead">
        Distance from the center shows each node’s round-trip time, as estimated from the agents’
        probes. {tag && `Nodes with the same “${tag}” tag are grouped together. `}Click a node to
        center it.
        {unmeasured.length > 0 && (
          <>
            {' '}
            Not shown (no measurements yet): <NodeLinks names={namesOf(unmeasured)} />.
          </>
        )}
      </p>
      <div class="columns map">
        <div class="sticky">
          <Radar center={center} spread={spread.value} onPick={pick} />
        </div>
        <div>
          <TestMessage />
          {spread.value && <Player spread={spread.value} />}
          <RoundTrips from={center} />
          <Distances center={center} />
        </div>
      </div>
    </>
  );
}

function Summary({ center }: { center: Member }) {
  if (!spread.value) {
    const [farthest] = distancesFrom(center, liveMembers.value).sort((a, b) => b.ms - a.ms);
    if (!farthest) return <>No round-trip times have been measured yet.</>;
    return (
      <>
        The farthest node, <NodeLink name={farthest.member.name} />, is {latency(farthest.ms)} from{' '}
        {center.name}.
      </>
    );
  }
  const { run, confirmedMs, targets, totalMs } = spread.value;
  const silent = run.targets.filter((name) => !confirmedMs.has(name));
  return (
    <>
      The last message reached {share(confirmedMs.size, targets.size)}
      {confirmedMs.size > 0 && ` within ${latency(totalMs)}`}.{' '}
      {run.isOver && silent.length > 0 && (
        <span class="problem phrase">
          <NodeLinks names={silent} /> did not confirm it.
        </span>
      )}
    </>
  );
}

const { latest, send } = createSender();

function TestMessage() {
  const { failure } = latest.value;
  const refusal = refusals.value.ping;
  return (
    <div class="stack">
      <div class="buttons">
        <Button
          look="button primary"
          disabled={refusal !== undefined}
          onClick={() => send('ping', {})}
        >
          Send a test message
        </Button>
        {spread.value && !prefersReducedMotion.value && <Button onClick={play}>Play again</Button>}
      </div>
      <p class="hint">
        Nodes only acknowledge the message, as with <code>tserf reachability</code>.
      </p>
      <Refusal reason={refusal} />
      <Failure reason={failure} />
    </div>
  );
}

/**
 * The small map shown next to the overview when the cluster has no services. It displays node
 * health, except while a message's spread is being replayed.
 */
export function SmallMap() {
  const center = membersByName.value.get(ownName.value);
  if (!center || members.value.length < 2) return null;
  const last = spread.value;
  const isPlaying = position.value < 1;
  return (
    <div class="stack small-map">
      <Radar center={center} spread={isPlaying ? last : undefined} onPick={open} />
      {last ? (
        <p class="quiet">
          {last.title} from {last.run.from},<Ago at={last.run.at} />: confirmed by{' '}
          {progressText(last)}
          {isPlaying && slownessText(last)}.{' '}
          {!prefersReducedMotion.value && (
            <Button look="link" onClick={play}>
              Play
            </Button>
          )}
        </p>
      ) : (
        <p class="quiet">
          Round-trip times from {center.name}.{' '}
          <a href={linkTo('map')}>Watch a message reach the nodes</a>
        </p>
      )}
    </div>
  );
}
