import { isIP } from 'node:net';
import { defineProtocol } from '@tserf/client';
import { printable } from '@tserf/core/internal';
import { z } from 'zod';
import { agentPlugin } from '../../node/declared-queries.js';
import { serviceNamePattern } from '../../node/tags/down-tag.js';
import { openEnum } from '../../system/open-enum.js';
import { type PoolReading, poolLimits, poolStates, serverStates } from './pool.js';

const name = z.string().regex(serviceNamePattern);
const node = z.string().min(1).max(512);
const reason = z.string().overwrite((text) => printable(text).slice(0, poolLimits.reasonLength));
const service = name.optional();
const header = { name, service, state: openEnum(poolStates, 'unknown'), reason: reason.optional() };

const serverSchema = z.object({
  node,
  state: z.enum(serverStates),
  reason: reason.optional(),
  address: z
    .object({ host: z.string().max(64).refine(isIP), port: z.int().min(1).max(65_535) })
    .optional(),
  followsPort: z.boolean().optional(),
  requests: z.int().nonnegative().optional(),
  isRestoredOnStop: z.boolean().optional(),
});

const isOrigin = (url: string) =>
  /^https?:/.test(url) && URL.canParse(url) && new URL(url).origin === url;

/** A `PoolSite`. */
export const siteSchema = z.object({
  url: z.string().max(300).refine(isOrigin, 'expected an origin, such as https://example.com'),
  state: openEnum(poolStates, 'unknown'),
  reason: reason.optional(),
  warning: reason.optional(),
  hint: reason.optional(),
});
const sites = z.array(siteSchema).max(poolLimits.sites).readonly().optional();

const readingSchema = z.discriminatedUnion('state', [
  z.object({ service, sites, state: z.literal('up'), servers: z.array(serverSchema) }),
  z.object({ service, sites, state: z.enum(['down', 'unknown']), reason }),
]);

/**
 * Validates and copies what a plugin has read, so that it cannot invalidate this node's entry.
 *
 * @throws {TypeError} For an invalid reading.
 */
export function checkedReading(reading: PoolReading): PoolReading {
  const { data, error } = readingSchema.safeParse(reading);
  if (error === undefined) return data;
  const [issue] = error.issues;
  throw new TypeError(`invalid pool reading at '${issue?.path.join('.')}': ${issue?.message}`);
}

const unusedSchema = z.object({
  node,
  state: openEnum(['excluded', 'rejected', 'unselected'], 'rejected'),
  reason: reason.optional(),
});

/** The `PublishedPool`s of one node. */
export const publishedPoolsSchema = z
  .array(
    z.object({
      ...header,
      unused: z.array(unusedSchema).readonly(),
      isTruncated: z.boolean(),
      kept: z.array(node).readonly().optional(),
      sites,
    }),
  )
  .max(poolLimits.pools)
  .refine((pools) => pools.flatMap(({ unused }) => unused).length <= poolLimits.unused)
  .refine((pools) => pools.flatMap((pool) => pool.kept ?? []).length <= poolLimits.kept)
  .refine((pools) => pools.flatMap((pool) => pool.sites ?? []).length <= poolLimits.sites)
  .readonly();

/** Asks a balancer's agent what its pools for a service do with the sender right now. */
export const poolsQuery = defineProtocol({
  plugin: agentPlugin,
  queries: {
    pools: {
      permission: 'member',
      input: z.object({ service: name }),
      output: z
        .array(z.object({ ...header, server: serverSchema.optional() }))
        .max(poolLimits.pools),
    },
  },
}).queries.pools;
