import { DecodeError } from './decode-error.js';
import { FieldNames, MsgpackReader } from './msgpack-reader.js';
import { MsgpackWriter } from './msgpack-writer.js';
import {
  type EventGroup,
  type RecentGroup,
  type SerfState,
  serfMessageType,
} from './serf-messages.js';
import { isNextStep, type Steps } from './steps.js';
import { bytes, type Codec, listOf, lossyText, optional, struct, uint } from './struct-codec.js';

/*
 * The codec for the Serf layer's part of a push/pull. A single byte can encode a whole event or
 * slot, so the number of entries is limited in addition to the stream size (protocol/serf §24, 22).
 */

/** The size of Serf's own ring, which every state of a Serf member has. */
const serfEventSlots = 512;
/** Maximum number of event slots in a state. */
const maxEventSlots = 65_536;
const maxEvents = 65_536;
/**
 * Maximum number of status times in a state, which is twice a node's member limit. Decoding more
 * would take seconds.
 */
const maxStatusTimes = 131_072;

/**
 * An out-of-range time is decoded as Infinity, which no clock accepts, so that the rest of the
 * state stays usable. This matters because one forged message can plant such a time in every Go
 * agent's state, where it stays until the agent forgets that member.
 */
const lamportTime: Codec<number> = {
  ...uint(Number.MAX_SAFE_INTEGER),
  read(reader) {
    const time = reader.integer();
    return time >= 0 && Number.isSafeInteger(time) ? time : Number.POSITIVE_INFINITY;
  },
};

const groupedEvent = struct({ name: ['Name', lossyText], payload: ['Payload', bytes] });

const eventGroup: Codec<EventGroup> = struct({
  ltime: ['LTime', lamportTime],
  events: ['Events', listOf(groupedEvent)],
});

const eventGroups = listOf(optional(eventGroup));

const recentGroup: Codec<RecentGroup> = struct({
  ageMs: ['AgeMs', uint(2 ** 32 - 1)],
  ltime: ['LTime', lamportTime],
  events: ['Events', listOf(groupedEvent)],
});

/**
 * Encodes a state, starting with the type byte. The status times needn't be sorted, because these
 * bytes are never compared.
 */
export function* encodeSerfState(state: SerfState): Steps<Uint8Array> {
  const writer = new MsgpackWriter();
  const { recentEvents = [] } = state;
  writer.byte(serfMessageType.state).mapHeader(recentEvents.length > 0 ? 7 : 6);
  writer.key('EventLTime').uint(state.eventLTime);
  eventGroups.write(writer.key('Events'), state.events);
  writer.key('LTime').uint(state.ltime).key('LeftMembers').arrayHeader(state.leftMembers.length);
  for (const [index, name] of state.leftMembers.entries()) {
    if (isNextStep(index)) yield;
    writer.text(name);
  }
  writer.key('QueryLTime').uint(state.queryLTime);
  if (recentEvents.length > 0) writer.key('RecentEvents').arrayHeader(recentEvents.length);
  for (const [index, group] of recentEvents.entries()) {
    if (isNextStep(index)) yield;
    recentGroup.write(writer, group);
  }
  writer.key('StatusLTimes').mapHeader(state.statusLTimes.size);
  let index = 0;
  for (const [name, ltime] of state.statusLTimes) {
    if (isNextStep(index)) yield;
    writer.text(name).uint(ltime);
    index += 1;
  }
  return writer.finish();
}

const fields = new FieldNames(
  'EventLTime',
  'Events',
  'LTime',
  'LeftMembers',
  'QueryLTime',
  'RecentEvents',
  'StatusLTimes',
);

/** Decodes a state. `body` starts with the type byte. Throws a DecodeError. */
export function* decodeSerfState(body: Uint8Array): Steps<SerfState> {
  const reader = new MsgpackReader(body, 1);
  let ltime = 0;
  let statusLTimes: SerfState['statusLTimes'] = new Map();
  let leftMembers: SerfState['leftMembers'] = [];
  let eventLTime = 0;
  let events: SerfState['events'] = [];
  let recentEvents: SerfState['recentEvents'];
  let queryLTime = 0;
  for (let left = reader.mapHeader(); left > 0; left -= 1) {
    switch (reader.field(fields)) {
      case 'EventLTime':
        eventLTime = lamportTime.read(reader);
        break;
      case 'Events':
        events = yield* readEvents(reader, eventGroup);
        break;
      case 'LTime':
        ltime = lamportTime.read(reader);
        break;
      case 'LeftMembers':
        leftMembers = yield* readNames(reader);
        break;
      case 'QueryLTime':
        queryLTime = lamportTime.read(reader);
        break;
      case 'RecentEvents':
        recentEvents = (yield* readEvents(reader, recentGroup)).filter(
          (group) => group !== undefined,
        );
        break;
      case 'StatusLTimes':
        statusLTimes = yield* readStatusTimes(reader);
        break;
      default:
        reader.skip();
    }
  }
  const state = { ltime, statusLTimes, leftMembers, eventLTime, events, queryLTime };
  return { type: 'state', ...state, ...(recentEvents && { recentEvents }) };
}

/**
 * Skips names that aren't valid UTF-8. Go accepts such members, and the rest of its state must stay
 * readable.
 */
function* readNames(reader: MsgpackReader): Steps<string[]> {
  const names: string[] = [];
  const count = checked(reader.arrayHeader(), maxStatusTimes);
  for (let index = 0; index < count; index += 1) {
    if (isNextStep(index)) yield;
    const name = reader.readableText();
    if (name !== undefined) names.push(name);
  }
  return names;
}

function* readStatusTimes(reader: MsgpackReader): Steps<Map<string, number>> {
  const times = new Map<string, number>();
  const count = checked(reader.mapHeader(), maxStatusTimes);
  for (let index = 0; index < count; index += 1) {
    if (isNextStep(index)) yield;
    const name = reader.readableText();
    const ltime = lamportTime.read(reader);
    if (name !== undefined) times.set(name, ltime);
  }
  return times;
}

function* readEvents<Group extends EventGroup>(
  reader: MsgpackReader,
  codec: Codec<Group>,
): Steps<(Group | undefined)[]> {
  const groups: (Group | undefined)[] = [];
  let events = 0;
  for (let left = checked(reader.arrayHeader(), maxEventSlots); left > 0; left -= 1) {
    if (groups.length > serfEventSlots && isNextStep(groups.length)) yield;
    const group = reader.tryNil() ? undefined : codec.read(reader);
    events = checked(events + (group?.events.length ?? 0), maxEvents);
    groups.push(group);
  }
  return groups;
}

function checked(count: number, max: number): number {
  if (count > max)
    throw new DecodeError('TOO_LARGE', `${count} entries exceed the limit of ${max}`);
  return count;
}
