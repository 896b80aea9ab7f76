import { defineProtocol, servicesQuery, z } from '@tserf/agent/plugin';
import type { TwoWayQuery } from '@tserf/client';
import { handlersQuery, nodeQuery } from '@tserf/client/protocol';
import { viewSchema } from '@tserf/rollout/protocol';
import {
  type Check,
  checkSchema,
  handlerSchema,
  nodeSchema,
  rolloutSchema,
} from '../../api/schemas.js';

/** A query between agents, and how to read its answers, which may contain anything. */
export interface Question<Answer> {
  readonly name: string;
  readonly payload?: string;
  /** For a declared query without input. `schema` converts its output. */
  readonly declared?: TwoWayQuery;
  readonly schema: z.ZodType<Answer>;
}

const serviceSchema = checkSchema
  .pick({ name: true, state: true, reason: true, day: true })
  .extend({ forMs: z.number().optional(), lastHour: z.string().max(60).default('') })
  .transform(
    ({ forMs, lastHour, ...service }): Check => ({
      ...service,
      since: forMs === undefined ? undefined : Date.now() - forMs,
      minutes: [...lastHour.padStart(60, '-')].map((c) => (c === '1' ? 1 : c === '0' ? 0 : null)),
    }),
  );

const loadSchema = nodeSchema.pick({ load: true, cores: true });

/** The first three are those of `tserf top`, `tserf uptime` and `tserf handlers -all`. */
export const questions = {
  machine: {
    name: 'machine',
    declared: defineProtocol({
      plugin: 'uptime',
      queries: { machine: { permission: 'read', input: z.object({}), output: loadSchema } },
    }).queries.machine,
    schema: loadSchema,
  },
  checks: {
    name: 'services',
    declared: servicesQuery,
    schema: z.array(serviceSchema),
  },
  handlers: { name: handlersQuery, schema: z.array(handlerSchema).max(1_000) },
  node: {
    name: nodeQuery,
    schema: z.object({ startedAt: z.number(), problems: nodeSchema.shape.problems.max(100) }),
  },
  log: { name: nodeQuery, payload: 'log', schema: z.array(z.string().max(1_000)).max(1_000) },
};

const endedSchema = z.object({
  ...rolloutSchema.pick({ id: true, action: true, version: true, by: true, coordinator: true })
    .shape,
  ...rolloutSchema.shape.end.unwrap().omit({ at: true }).shape,
  resource: nodeSchema.shape.name,
  beganMs: z.number(),
  endedMs: z.number(),
  nodes: z.array(nodeSchema.shape.name),
});

/** A line of `tserf history`. */
export type EndedRollout = z.output<typeof endedSchema>;

/** The plugin for each kind of app. */
export const rolloutPlugins = { app: 'deploy', file: 'config-push' } as const;

export function rolloutQuestions(kind: keyof typeof rolloutPlugins) {
  const name = `_serf_tserf_${rolloutPlugins[kind]}`;
  return {
    report: { name, payload: 'view', schema: viewSchema },
    history: {
      name,
      payload: JSON.stringify({ type: 'history', sinceMs: 0 }),
      schema: z.object({ history: z.array(endedSchema).max(1_000) }),
    },
  };
}
