import { z } from '@tserf/agent/plugin';
import * as schemas from '../../api/schemas.js';
import type { Route } from './route.js';

const uri = (id: string) => `#/components/schemas/${id}`;

/** Converts an export name such as `nodeSchema` to the schema ID `Node`. */
const idOf = (name: string) => name.replace(/Schema$/, '').replace(/^./, (c) => c.toUpperCase());

/** Generates an OpenAPI 3.1 document for the routes. */
export function openApiDocument(routes: Readonly<Record<string, Route>>): object {
  const registry = z.registry<{ id: string }>();
  for (const [name, schema] of Object.entries(schemas)) registry.add(schema, { id: idOf(name) });
  const named = Object.entries(z.toJSONSchema(registry, { uri, io: 'input' }).schemas);
  const paths = Object.entries(routes).map(([operationId, route]) => [
    route.path,
    { [route.method.toLowerCase()]: { operationId, ...operationOf(route) } },
  ]);
  return {
    openapi: '3.1.0',
    info: { title: 'tserf host', version: '1' },
    security: [{ token: [] }, {}],
    paths: {
      ...Object.fromEntries(paths),
      '/healthz': textPage(
        'health',
        'Status 200 while the agent is running, and 503 once it is leaving.',
        'none',
      ),
      '/readyz': textPage(
        'readiness',
        'Status 200 once the agent has found its cluster, and 503 otherwise.',
        'none',
      ),
      '/metrics': textPage('metrics', 'The metrics in Prometheus text format.', '`read`'),
    },
    components: {
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
      schemas: Object.fromEntries(
        named.map(([id, { $id: _, $schema: __, ...rest }]) => [id, rest]),
      ),
    },
  };
}

function operationOf({ method, path, summary, permissions, input, output, events }: Route): object {
  const success = events
    ? {
        description: `Server-sent events with JSON data: ${Object.keys(events).join(', ')}.`,
        content: {
          'text/event-stream': { schema: { anyOf: Object.values(events).map(schemaOf) } },
        },
      }
    : { description: 'The response.', content: json(output ?? z.looseObject({})) };
  const failure = { description: 'An error.', content: json(schemas.failureSchema) };
  const operation = {
    summary,
    'x-permissions': permissions,
    responses: { 200: success, default: failure },
  };
  if (input === undefined) return operation;
  if (method === 'POST')
    return { ...operation, requestBody: { required: true, content: json(input) } };
  const parameters = Object.entries(z.toJSONSchema(input).properties ?? {}).map(
    ([name, schema]) => {
      const required = path.includes(`{${name}}`);
      return { name, in: required ? 'path' : 'query', required, schema };
    },
  );
  return { ...operation, parameters };
}

const json = (schema: z.ZodType) => ({ 'application/json': { schema: schemaOf(schema) } });

function schemaOf(schema: z.ZodType): object {
  const [name] = Object.entries(schemas).find(([, each]) => each === schema) ?? [];
  return name ? { $ref: uri(idOf(name)) } : z.toJSONSchema(schema, { io: 'input' });
}

function textPage(operationId: string, summary: string, permissions: string): object {
  const success = { description: 'Text.', content: { 'text/plain': {} } };
  return {
    get: { operationId, summary, 'x-permissions': permissions, responses: { 200: success } },
  };
}
