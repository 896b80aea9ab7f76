import type { MemberEventType, SerfMember } from '../serf/member.js';
import { addressBytes } from '../wire/endpoint.js';

/*
 * Members and events with Serf's field names, as RPC clients receive them (protocol/rpc §8.4, §9.1)
 * and as `tserf monitor` prints them. Fields are in alphabetical order.
 */

type Member = Omit<SerfMember, 'status'> & { readonly status: string };

type Event =
  | { readonly type: MemberEventType; readonly members: readonly Member[] }
  | (Sent & { readonly type: 'user'; readonly coalesce: boolean })
  | (Sent & { readonly type: 'query' });

interface Sent {
  readonly ltime: number;
  readonly name: string;
  readonly payload: Uint8Array | undefined;
}

export function wireMember({ name, address, port, tags, status, versions }: Member) {
  return {
    Addr: addressBytes(address, 'short'),
    DelegateCur: versions.delegateCurrent,
    DelegateMax: versions.delegateMax,
    DelegateMin: versions.delegateMin,
    Name: name,
    Port: port,
    ProtocolCur: versions.protocolCurrent,
    ProtocolMax: versions.protocolMax,
    ProtocolMin: versions.protocolMin,
    Status: status,
    Tags: tags,
  };
}

/**
 * Converts an event to Serf's format. `id` is the ID that the client uses to respond to a query.
 */
export function wireEvent(event: Event, id?: number) {
  if (event.type !== 'user' && event.type !== 'query') {
    return { Event: event.type, Members: event.members.map(wireMember) };
  }
  const { type: Event, ltime: LTime, name: Name, payload: Payload } = event;
  return event.type === 'user'
    ? { Coalesce: event.coalesce, Event, LTime, Name, Payload }
    : { Event, ID: id, LTime, Name, Payload };
}
