import { routes } from '../../../packages/dashboard/src/server/routes/api.ts';
import { openApiDocument } from '../../../packages/dashboard/src/server/routes/openapi.ts';
import { code, paragraphs, type Sections } from './markdown.ts';
import type { JsonSchema } from './options.ts';

/** The parts of OpenAPI that the page shows. */
interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, JsonSchema>> };
}

interface Operation {
  readonly summary: string;
  readonly 'x-permissions': string;
  readonly parameters?: readonly { name: string; in: string; schema: JsonSchema }[];
  readonly requestBody?: Body;
  readonly responses: { readonly 200: Body & { readonly description: string } };
}

interface Body {
  readonly content: Readonly<Record<string, { readonly schema?: JsonSchema }>>;
}

const { paths, components } = openApiDocument(routes) as OpenApi;

/** Renders every route in the OpenAPI document that the agent serves. */
export function routeSections(): Sections {
  const sections = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, operation]) => [
      `### ${code(`${method.toUpperCase()} ${path.replace('{name}', 'NAME')}`)}`,
      operation.summary,
      detailsOf(operation),
    ]),
  );
  return { routes: paragraphs(...sections) };
}

function detailsOf(operation: Operation): string {
  const { parameters = [], requestBody, responses } = operation;
  const query = parameters
    .filter((parameter) => parameter.in === 'query')
    .map(({ name, schema }) => fieldOf(name, schema));
  const lines = [`- Permissions: ${operation['x-permissions']}`];
  if (query.length > 0) lines.push('- Query parameters:', ...query);
  if (requestBody) lines.push(...requestOf(requestBody));
  return [...lines, `- Response: ${responseOf(responses[200])}`].join('\n');
}

function requestOf({ content }: Body): readonly string[] {
  const body = content['application/json']?.schema ?? {};
  const { properties = {}, required = [] } = components.schemas[nameOf(body)] ?? body;
  const fields = Object.entries(properties).map(([name, schema]) =>
    fieldOf(name, schema as JsonSchema, required.includes(name)),
  );
  return fields.length === 0 ? ['- Request body: `{}`'] : ['- Request body:', ...fields];
}

function fieldOf(name: string, schema: JsonSchema, isRequired = false): string {
  const fallback =
    schema.default === undefined ? '' : ` Default: ${code(JSON.stringify(schema.default))}.`;
  const description = schema.description === undefined ? '' : `: ${schema.description}`;
  return `  - ${code(name)}${isRequired ? ' (required)' : ''}${description}${fallback}`;
}

function responseOf({ content }: Body): string {
  const [type = '', { schema = {} } = {}] = Object.entries(content)[0] ?? [];
  const names = (schema.anyOf ?? [schema]).map(nameOf).filter(Boolean).map(code);
  return names.length === 0 ? code(type) : `${code(type)} with ${names.join(' or ')}`;
}

/** Returns the name of a shared schema, or an empty string for an inline one. */
function nameOf({ $ref = '' }: JsonSchema): string {
  return $ref.replace(/.*\//, '');
}
