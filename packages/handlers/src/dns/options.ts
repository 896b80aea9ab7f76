import { isIP } from 'node:net';
import { serviceNamePattern, z } from '@tserf/agent/plugin';

const domainPattern =
  /^[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?(\.[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?)*$/;
/** A name has at most 253 characters, and the longest prefix is `LABEL.node.` with a label of 63. */
const longestDomain = 180;

const reverseZonePattern = /\.(in-addr|ip6)\.arpa$/;

const domain = (example: string) =>
  z
    .string({ error: `must be a domain such as ${example}` })
    .transform((text) => text.toLowerCase().replace(/\.$/, ''))
    .refine((text) => text.length <= longestDomain && domainPattern.test(text), {
      error: `must be a domain such as ${example}`,
    });

const seconds = z
  .int({ error: 'must be a whole number of seconds, such as 10' })
  .min(0, { error: 'must not be negative' })
  .max(604_800, { error: 'must be at most a week (604800 seconds)' });

const portError = 'must be a port number from 1 to 65535';

const updateOptions = z.strictObject({
  /** The primary server of the zone: `ns1.example.com`, `10.0.0.53`, `10.0.0.53:5353` or `[fd00::53]:53`. */
  server: z
    .string({ error: 'must be the address of a DNS server, such as 10.0.0.53' })
    .transform((text, context) => {
      const server = serverOf(text);
      if (server !== undefined) return server;
      context.addIssue('must be the address of a DNS server, such as 10.0.0.53 or 10.0.0.53:5353');
      return z.NEVER;
    }),
  key: z.strictObject(
    {
      name: domain('ddns-key'),
      algorithm: z
        .enum(['hmac-sha256', 'hmac-sha512', 'hmac-sha384', 'hmac-sha224', 'hmac-sha1'], {
          error: 'must be hmac-sha256, hmac-sha512, hmac-sha384, hmac-sha224 or hmac-sha1',
        })
        .default('hmac-sha256'),
      // The messages never contain the value.
      secret: z
        .string({ error: 'must be the secret of the key, as text in base64' })
        .regex(/^([A-Za-z0-9+/]{4})+([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/, {
          error: 'must be the secret of the key in base64, as tsig-keygen prints it',
        })
        .transform((text) => Buffer.from(text, 'base64')),
    },
    { error: 'must have the name and the secret of a TSIG key' },
  ),
  /** Marks the records that this cluster has written. Clusters that write into the same zone need different ones. */
  owner: z
    .string()
    .regex(/^[a-z0-9]([a-z0-9-]{0,60}[a-z0-9])?$/, {
      error: 'must consist of lower-case letters, digits and hyphens',
    })
    .default('tserf'),
  /** Servers refuse more records of one type at one name. BIND's limit is `max-records-per-type`. */
  max_records: z.int().min(1).max(1_000).default(100),
  /** Seconds after the start until records of members that this agent does not know are deleted. */
  cleanup_after: seconds.default(30),
});

export const options = z
  .strictObject({
    /** The domain of the cluster. */
    zone: domain('cluster.internal').refine((text) => !reverseZonePattern.test(text), {
      error: 'must be a domain for names; reverse zones belong into reverse_zones',
    }),
    /** The zones for reverse lookups. */
    reverse_zones: z
      .array(
        domain('10.in-addr.arpa').refine((text) => reverseZonePattern.test(text), {
          error: 'must be a reverse zone such as 10.in-addr.arpa for 10.0.0.0/8',
        }),
      )
      .default([]),
    /** The tag of a member that contains the port of its service, for SRV records. */
    port_tag: z.string().min(1).default('port'),
    /** The service of each role: members leave the role while it is down or drained. */
    services: z
      .record(
        z.string(),
        z.string().regex(serviceNamePattern, 'must be the name of a check, such as web'),
      )
      .default({}),
    /** How many seconds resolvers may cache a record. */
    ttl: seconds.default(10),
    /** The address of this machine on which the server answers. Default: 127.0.0.1. */
    listen: z
      .string()
      .refine((text) => isIP(text) !== 0, {
        error: 'must be an IP address of this machine, without a port, or 0.0.0.0 for all',
      })
      .optional(),
    /** The UDP and TCP port of the server. Default: 5300. */
    port: z
      .int({ error: `${portError} (the tag with the port of a service is port_tag)` })
      .min(1, { error: portError })
      .max(65_535, { error: portError })
      .optional(),
    /** Writes the records to an existing DNS server instead of answering queries. */
    update: updateOptions.optional(),
  })
  .superRefine(({ update, listen, port }, context) => {
    if (update === undefined || (listen === undefined && port === undefined)) return;
    context.addIssue({
      code: 'custom',
      path: [listen === undefined ? 'port' : 'listen'],
      message: 'has no effect together with update; to do both, configure the plugin twice',
    });
  });

export type Options = z.output<typeof options>;
export type UpdateOptions = z.output<typeof updateOptions>;

function serverOf(text: string): { host: string; port: number } | undefined {
  if (isIP(text) !== 0) return { host: text, port: 53 };
  const parts = /^(?:\[([0-9a-f:.]+)\]|([a-z0-9.-]+))(?::(\d{1,5}))?$/i.exec(text);
  const host = parts?.[1] ?? parts?.[2];
  const port = Number(parts?.[3] ?? 53);
  if (host === undefined || port < 1 || port > 65_535) return undefined;
  return { host, port };
}
