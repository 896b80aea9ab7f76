import type { SerfMember, Tags } from '@tserf/core';
import { byCodePoint, joinHostPort, printable } from '@tserf/core/internal';
import type { HandlerEvent } from '../node/events/event-pattern.js';

type Environment = Readonly<Record<string, string | undefined>>;

/** What a client needs to reach the agent. */
export interface RpcAccess {
  readonly host: string;
  readonly port: number;
  /** Empty if the agent requires no token. */
  readonly authKey: string;
  /** Revokes the token. */
  revoke?(): void;
}

/**
 * Builds a script's environment (protocol/agent §15.4) from the agent's environment, plus variables
 * for the event and this node. If several tags map to the same variable, the tag whose name sorts
 * last wins.
 */
export function scriptEnvironment(
  inherited: Environment,
  { name, tags }: { readonly name: string; readonly tags: Tags },
  event: HandlerEvent,
): Record<string, string | undefined> {
  // Replace NUL bytes. A process cannot be spawned with one in its environment, so a single such
  // tag would break all scripts.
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
 * Returns variables that point `serf` and `tserf` commands in a script at this agent. The `TSERF_…`
 * variables are unset because they take precedence and may refer to another agent.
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

/** Clients cannot connect to a wildcard address, so use loopback instead. */
const loopbackFor: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '::1' };

/** Returns a warning for each variable that several tags map to. */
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
      return `Tags ${list} all set ${variable} for handlers; the last one wins`;
    });
}

/**
 * Returns `SERF_TAG_` plus the uppercased tag name, with every code point other than A-Z, 0-9 and
 * `_` replaced by `_`. Letters that JavaScript expands to two characters when uppercasing (ß to SS)
 * also become `_`, because Go doesn't expand them.
 */
function tagVariable(tag: string): string {
  const letters = Array.from(tag, (character) => {
    const upper = character.toUpperCase();
    return /^[A-Z0-9_]$/.test(upper) ? upper : '_';
  });
  return `SERF_TAG_${letters.join('')}`;
}

/** Sorts by code point so that the result does not depend on the order in which tags were set. */
function sortedNames(tags: Readonly<Record<string, string>>): string[] {
  return Object.keys(tags).sort(byCodePoint);
}

const lineFeed = 0x0a;

/**
 * Builds a script's standard input (protocol/agent §15.5): one line per member, or the payload with
 * a trailing newline added if it lacks one. An event without a payload has no input.
 */
export function scriptInput(event: HandlerEvent): Uint8Array {
  if (event.type === 'schedule') return new Uint8Array();
  return 'members' in event
    ? new TextEncoder().encode(event.members.map(memberLine).join(''))
    : withLineEnd(event.payload ?? new Uint8Array());
}

/** Name, address, role and tags, separated by tabs. */
function memberLine({ name, address, tags }: SerfMember): string {
  return `${escapeField(name)}\t${address}\t${escapeField(tags['role'] ?? '')}\t${tagList(tags)}\n`;
}

function tagList(tags: Tags): string {
  return escapeField(
    sortedNames(tags)
      .map((tag) => `${tag}=${tags[tag]}`)
      .join(','),
  );
}

/** As in Serf, only tabs and newlines are escaped. Backslashes are not. */
function escapeField(text: string): string {
  return text.replaceAll('\t', '\\t').replaceAll('\n', '\\n');
}

function withLineEnd(payload: Uint8Array): Uint8Array {
  if (payload.length === 0 || payload.at(-1) === lineFeed) return payload;
  const line = new Uint8Array(payload.length + 1);
  line.set(payload);
  line[payload.length] = lineFeed;
  return line;
}
