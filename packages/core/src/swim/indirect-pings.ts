import { encodeMessage } from '../wire/message-codec.js';
import type { Ping } from '../wire/messages.js';
import type { Member } from './member.js';
import { choose } from './random.js';
import type { SwimState } from './state.js';
import { sendWithGossip } from './transmit.js';

/** The first protocol version in which members send nacks (protocol/wire §11). */
const nackVersion = 4;

/**
 * Asks a few random members to send `ping` to `target`, and to forward its ack. Returns how many of
 * them will send a nack if there is none.
 */
export function askHelpers(state: SwimState, target: Member, ping: Ping): number {
  const { members, self, options, random } = state;
  const canHelp = (member: Member) =>
    member.state === 'alive' && member !== self && member.name !== target.name;
  let nacksExpected = 0;
  for (const helper of choose(options.indirectChecks, members.all, canHelp, random)) {
    const nack = helper.versions.protocolMax >= nackVersion;
    if (nack) nacksExpected += 1;
    const request = encodeMessage({
      ...ping,
      type: 'indirectPing',
      target: target.address,
      port: target.port,
      nack,
    });
    sendWithGossip(state, helper.endpoint, request);
  }
  return nacksExpected;
}
