import { isIP } from 'node:net';
import { serviceNamePattern } from '@tserf/agent/experimental';
import { durationOrZero, z } from '@tserf/agent/plugin';
import { tagName } from '../shared/tag-name.js';

const domainPattern =
  /^[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?(\.[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?)*$/;
/**
 * A DNS name has at most 253 characters, and must leave room for the longest prefix: `LABEL.node.`
 * with a 63-character label.
 */
const maxDomainLength = 180;

const reverseZonePattern = /\.(in-addr|ip6)\.arpa$/;

const domain = (example: string) =>
  z
    .string({ error: `must be a domain such as ${example}` })
    .transform((text) => text.toLowerCase().replace(/\.$/, ''))
    .refine((text) => text.length <= maxDomainLength && domainPattern.test(text), {
      error: `must be a domain such as ${example}`,
    });

const weekMs = 7 * 24 * 3_600_000;

const portError = 'must be a port number from 1 to 65535';

const updateOptions = z.strictObject({
  server: z
    .string({ error: 'must be the address of a DNS server, such as 10.0.0.53' })
    .transform((text, context) => {
      const server = serverOf(text);
      if (server !== undefined) return server;
      context.addIssue('must be the address of a DNS server, such as 10.0.0.53 or 10.0.0.53:5353');
      return z.NEVER;
    })
    .describe(
      'The primary server of the zones, with a port unless it is 53: `ns1.example.com`, `10.0.0.53:5353` or `[fd00::53]:53`.',
    ),
  key: z
    .strictObject(
      {
        name: domain('ddns-key').describe('The name of the key.'),
        algorithm: z
          .enum(['hmac-sha256', 'hmac-sha512', 'hmac-sha384', 'hmac-sha224', 'hmac-sha1'], {
            error: 'must be hmac-sha256, hmac-sha512, hmac-sha384, hmac-sha224 or hmac-sha1',
          })
          .default('hmac-sha256')
          .describe('The algorithm of the key.'),
        // These error messages must never include the secret.
        secret: z
          .string({ error: 'must be the secret of the key, as a base64 string' })
          .regex(/^([A-Za-z0-9+/]{4})+([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/, {
            error: 'must be the secret of the key in base64, as tsig-keygen prints it',
          })
          .transform((text) => Buffer.from(text, 'base64'))
          .describe('The secret of the key in base64, as `tsig-keygen` prints it.'),
      },
      { error: 'must contain the name and the secret of a TSIG key' },
    )
    .describe('The TSIG key that signs the updates.'),
  owner: z
    .string()
    .regex(/^[a-z0-9]([a-z0-9-]{0,60}[a-z0-9])?$/, {
      error: 'must consist of lowercase letters, digits and hyphens',
    })
    .default('tserf')
    .describe(
      'An identifier that marks the records written by this cluster. Clusters that write to the same zone need different owners.',
    ),
  max_records: z
    .int()
    .min(1)
    .max(1_000)
    .default(100)
    .describe(
      'The maximum number of records of one type per name. BIND refuses more than 100 unless you raise its `max-records-per-type`.',
    ),
  cleanup_after: durationOrZero('30s').describe(
    'How long the agent waits after startup before it deletes the records of unknown members. The delay gives them time to join.',
  ),
});

export const options = z
  .strictObject({
    zone: domain('cluster.internal')
      .refine((text) => !reverseZonePattern.test(text), {
        error: 'must be a forward zone; reverse zones belong in reverse_zones',
      })
      .describe('The domain of the cluster, such as `cluster.internal`.'),
    reverse_zones: z
      .array(
        domain('10.in-addr.arpa').refine((text) => reverseZonePattern.test(text), {
          error: 'must be a reverse zone such as 10.in-addr.arpa for 10.0.0.0/8',
        }),
      )
      .default([])
      .describe(
        "The reverse zones of the cluster's networks, such as `[0.10.in-addr.arpa]` for 10.0.0.0/16. The server returns `NXDOMAIN` for addresses in these zones that belong to no member. Without this option, it answers only for the addresses of members.",
      ),
    port_tag: tagName('put the port in a tag of each member, and name that tag here')
      .default('port')
      .describe(
        "The tag that holds the port of a member's service, for the `SRV` records of its role. Without the tag, the port that the member publishes for that service is used.",
      ),
    services: z
      .record(
        z.string(),
        z.string().regex(serviceNamePattern, 'must be the name of a check, such as web'),
      )
      .default({})
      .describe(
        "Maps each role to the service that provides it, such as `{ web: shop }`. A member is left out of the role's records while that service is down or drained. If a role has no entry, a member is left out while the check named after the role is failing, or while any of its services is drained.",
      ),
    ttl: durationOrZero('10s')
      .refine(
        (ms) => ms % 1_000 === 0 && ms <= weekMs,
        'must be whole seconds, up to a week (168h)',
      )
      .describe('How long resolvers may cache a record.'),
    listen: z
      .string()
      .refine((text) => isIP(text) !== 0, {
        error: 'must be an IP address of this machine, without a port, or 0.0.0.0 for all',
      })
      .optional()
      .describe(
        'The IP address that the server listens on, or `0.0.0.0` for all addresses. Default: `127.0.0.1`.',
      ),
    port: z
      .int({ error: `${portError} (to name the tag that holds a service's port, use port_tag)` })
      .min(1, { error: portError })
      .max(65_535, { error: portError })
      .optional()
      .describe(
        'The UDP and TCP port of the server. Port 53 requires root or the `CAP_NET_BIND_SERVICE` capability; for the systemd service, set `AmbientCapabilities` in a drop-in. Default: `5300`.',
      ),
    update: updateOptions
      .optional()
      .describe(
        'Writes the records to an existing DNS server instead of answering queries. It cannot be combined with `listen` or `port`.',
      ),
  })
  .superRefine(({ update, listen, port }, context) => {
    if (update === undefined || (listen === undefined && port === undefined)) return;
    context.addIssue({
      code: 'custom',
      path: [listen === undefined ? 'port' : 'listen'],
      message:
        'has no effect together with update; to both answer queries and send updates, configure the plugin twice',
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
