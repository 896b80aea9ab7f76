import { isIP } from 'node:net';
import {
  errorText,
  joinHostPort,
  memberSelector,
  serviceNamePattern,
} from '@tserf/agent/experimental';
import { publishedPorts, TserfError, z } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import { tagName } from '../tag-name.js';

/** One server in a pool: a cluster member and its service port. */
export interface BackEnd {
  /** The name of the member. */
  readonly name: string;
  /** An IP address. */
  readonly host: string;
  readonly port: number;
  /** Its relative share of the load, from 1 to 256. */
  readonly weight: number;
}

/** The server selection options, for use in a plugin's schema. */
export const backEndOptions = {
  select: z
    .record(z.string(), z.string())
    .superRefine(async (select, context) => {
      await memberSelector(select).catch((error) => context.addIssue(errorText(error)));
    })
    .optional()
    .describe(
      'Selects the members of the pool by matching patterns against tags and `name`, like `-to`. Required with `port`. By default, the pool has all members that run `service`.',
    ),
  service: z
    .string()
    .regex(serviceNamePattern, 'expected the name of a service, such as web')
    .optional()
    .describe(
      'The service behind the pool: the name of a `deploy` app or an `uptime` check. A member leaves the pool while this service is down or drained. If unset, a member leaves while the check named after the role in `select` is failing, or while any of its services is drained.',
    ),
  port: z
    .union([z.int().min(1).max(65_535), tagName('write a port as a plain number, without quotes')])
    .optional()
    .describe(
      'The port of the service, or the name of the tag that holds it. By default, each server gets requests on the port that it publishes for `service`.',
    ),
  weight: tagName('put the weight in a tag of each member, and name that tag here')
    .optional()
    .describe(
      "The name of the tag that holds a server's weight, from 0 to 256. A server without the tag has weight 1, and one with weight 0 gets no requests.",
    ),
  max_loss: z
    .number()
    .min(0)
    .max(1)
    .default(0.5)
    .describe(
      'If more than this fraction of the servers are lost within a minute, the unreachable ones stay in the pool. Set it to `1` to always remove failed servers.',
    ),
};

export type BackEndOptions = z.output<z.ZodObject<typeof backEndOptions>>;

/** Refines a schema that contains `backEndOptions`. */
export function checkBackEndOptions(
  { select, service, port }: BackEndOptions,
  context: z.RefinementCtx,
): void {
  if (port === undefined && service === undefined)
    context.addIssue("needs 'service' (to use the port that an app publishes) or 'port'");
  if (port !== undefined && select === undefined)
    context.addIssue("needs 'select' together with 'port'");
}

/** The largest weight that HAProxy accepts. */
const maxWeight = 256;

/**
 * Returns a member's server, or `undefined` if its weight is 0, which removes it from the pool.
 *
 * @throws {TserfError} If the port is unknown, or the port or weight tag is invalid.
 */
export function backEndOf(member: SerfMember, options: BackEndOptions): BackEnd | undefined {
  const { name, address } = member;
  if (isIP(address) === 0) throw new TserfError('MISCONFIGURED', `${name} has no IP address`);
  const port = portOf(member, options);
  const weight =
    options.weight === undefined || !Object.hasOwn(member.tags, options.weight)
      ? 1
      : numberOf(member, options.weight, 0, maxWeight);
  return weight === 0 ? undefined : { name, host: address, port, weight };
}

/** Updates servers that are kept from an earlier time to the ports that their members publish now. */
export function onPublishedPorts(
  backEnds: readonly BackEnd[],
  members: readonly SerfMember[],
  { port, service = '' }: BackEndOptions,
): readonly BackEnd[] {
  if (port !== undefined) return backEnds;
  const tagsByName = new Map(members.map(({ name, tags }) => [name, tags]));
  return backEnds.map((backEnd) => ({
    ...backEnd,
    port: publishedPorts(tagsByName.get(backEnd.name) ?? {}).get(service) ?? backEnd.port,
  }));
}

/** Formats an address as `10.0.0.1:80` or `[::1]:80`. */
export function addressOf({ host, port }: Pick<BackEnd, 'host' | 'port'>): string {
  return joinHostPort(host, port);
}

function portOf(member: SerfMember, { port, service = '' }: BackEndOptions): number {
  if (typeof port === 'string') return numberOf(member, port, 1, 65_535);
  const known = port ?? publishedPorts(member.tags).get(service);
  if (known !== undefined) return known;
  throw new TserfError(
    'MISCONFIGURED',
    `${member.name} publishes no port for ${service} (set 'port' for the app or the pool, or check whether the node's tags are full)`,
  );
}

function numberOf({ name, tags }: SerfMember, tag: string, min: number, max: number): number {
  const text = Object.hasOwn(tags, tag) ? (tags[tag] ?? '') : undefined;
  if (text === undefined) throw new TserfError('MISCONFIGURED', `${name} has no tag '${tag}'`);
  const number = /^\d{1,5}$/.test(text) ? Number(text) : Number.NaN;
  if (number >= min && number <= max) return number;
  const expected = `expected a number from ${min} to ${max}`;
  throw new TserfError(
    'MISCONFIGURED',
    `${name} has an invalid tag ${tag}=${JSON.stringify(text)} (${expected})`,
  );
}

/** A server of which only the address is known. */
export function unnamedBackEnd({ host, port }: Pick<BackEnd, 'host' | 'port'>): BackEnd {
  return { name: addressOf({ host, port }), host, port, weight: 1 };
}

/** The reverse of `addressOf`. */
export function parseAddress(address: string): Pick<BackEnd, 'host' | 'port'> {
  const [, host = '', port] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  return { host, port: Number(port) };
}
