import type { SerfMember, Tags } from '@tserf/core';
import { byCodePoint, joinHostPort, printable } from '@tserf/core/internal';
import type { HandlerEvent } from '../node/events/event-pattern.js';

type Environment = Readonly<Record<string, string | undefined>>;

/** What a client needs to reach the agent. */
export interface RpcAccess {
  readonly host: string;
  readonly port: number;
  /** Empty: the agent asks for none. */
  readonly authKey: string;
  /** Ends the token. */
  revoke?(): void;
}

/**
 * The environment of a script (protocol/agent §15.4): the agent's own, then variables for the event and for this node.
 * When several tags map to one variable, the last one in the order of their names counts.
 */
export function scriptEnvironment(
  inherited: Environment,
  { name, tags }: { readonly name: string; readonly tags: Tags },
  event: HandlerEvent,
): Record<string, string | undefined> {
  // No process starts with this byte in a variable, so one tag would stop all scripts.
  const textOf = (tag: string) => tags[tag]?.replaceAll('\0', '\ufffd') ?? '';
  const environment: Record<string, string | undefined> = {
    ...inherited,
    SERF_EVENT: event.type,
    SERF_SELF_NAME: name,
    SERF_SELF_ROLE: textOf('role'),
  };
  for (const tag of sortedNames(tags)) environment[tagVariable(tag)] = textOf(tag);
  environment['TSERF_SIGNER'] = 'signer' in event ? event.signer : undefined;
  if (event.type === 'user') {
    environment['SERF_USER_EVENT'] = event.name;
    environment['SERF_USER_LTIME'] = String(event.ltime);
  } else if (event.type === 'query') {
    environment['SERF_QUERY_NAME'] = event.name;
    environment['SERF_QUERY_LTIME'] = String(event.ltime);
  } else if (event.type === 'schedule') {
    environment['TSERF_SCHEDULED_AT'] = new Date(event.scheduledAt).toISOString();
  }
  return environment;
}

/**
 * Variables for `serf` and `tserf` commands in a script, so that they talk to this agent. `tserf` prefers `TSERF_…`, which
 * may name another agent, so these variables are removed.
 */
export function rpcEnvironment({ host, port, authKey }: RpcAccess): Environment {
  return {
    SERF_RPC_ADDR: joinHostPort(loopbackFor[host] ?? host, port),
    SERF_RPC_AUTH: authKey || undefined,
    TSERF_RPC_ADDR: undefined,
    TSERF_RPC_AUTH: undefined,
    TSERF_RPC_AUTH_FILE: undefined,
  };
}

/** Nothing can be sent to the address that stands for all of a host's addresses. */
const loopbackFor: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '::1' };

/** One line for each variable that several tags map to. */
export function tagCollisions(tags: Tags): string[] {
  const byVariable = new Map<string, string[]>();
  for (const tag of sortedNames(tags)) {
    const variable = tagVariable(tag);
    byVariable.set(variable, [...(byVariable.get(variable) ?? []), tag]);
  }
  return [...byVariable]
    .filter(([, names]) => names.length > 1)
    .map(([variable, names]) => {
      const list = names.map((name) => `'${printable(name)}'`).join(' and ');
      return `Tags ${list} all set ${variable} for handlers; the last one counts`;
    });
}

/**
 * `SERF_TAG_` and the tag's name in upper case, with `_` for every code point outside A to Z, 0 to 9 and `_`. JavaScript
 * turns some letters into two (ß into SS). Go doesn't, so these become `_` as well.
 */
function tagVariable(tag: string): string {
  const letters = Array.from(tag, (character) => {
    const upper = character.toUpperCase();
    return /^[A-Z0-9_]$/.test(upper) ? upper : '_';
  });
  return `SERF_TAG_${letters.join('')}`;
}

/** In code point order, which does not depend on the order in which tags were set. */
function sortedNames(tags: Readonly<Record<string, string>>): string[] {
  return Object.keys(tags).sort(byCodePoint);
}

const lineFeed = 0x0a;

/**
 * The standard input of a script (protocol/agent §15.5): one line for each member, or the payload, followed by a line
 * feed if it does not end with one. An event without payload has no input.
 */
export function scriptInput(event: HandlerEvent): Uint8Array {
  if (event.type === 'schedule') return new Uint8Array();
  return 'members' in event
    ? new TextEncoder().encode(event.members.map(memberLine).join(''))
    : withLineEnd(event.payload ?? new Uint8Array());
}

/** Name, address, role and tags, separated by tabs. */
function memberLine({ name, address, tags }: SerfMember): string {
  return `${clean(name)}\t${address}\t${clean(tags['role'] ?? '')}\t${tagList(tags)}\n`;
}

function tagList(tags: Tags): string {
  return clean(
    sortedNames(tags)
      .map((tag) => `${tag}=${tags[tag]}`)
      .join(','),
  );
}

/** Escapes only tabs and line feeds, as Serf does; not even backslashes. */
function clean(text: string): string {
  return text.replaceAll('\t', '\\t').replaceAll('\n', '\\n');
}

function withLineEnd(payload: Uint8Array): Uint8Array {
  if (payload.length === 0 || payload.at(-1) === lineFeed) return payload;
  const line = new Uint8Array(payload.length + 1);
  line.set(payload);
  line[payload.length] = lineFeed;
  return line;
}
