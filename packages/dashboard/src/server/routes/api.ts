import type { IncomingMessage } from 'node:http';
import { unescape as decode } from 'node:querystring';
import type { HttpClient, HttpExchange, HttpHost, Recorder } from '@tserf/agent/http';
import { HttpStatusError, sendJson } from '@tserf/agent/http';
import { Runs } from '../view/runs.js';
import { Viewers } from '../view/viewers.js';
import { readBody } from './bodies.js';
import { openApiDocument } from './openapi.js';
import { readRoutes } from './read-routes.js';
import type { Call, Route } from './route.js';
import { sendRoutes } from './send-routes.js';

export const routes: Readonly<Record<string, Route>> = {
  ...readRoutes,
  ...sendRoutes,
  openapi: {
    method: 'GET',
    path: '/api/openapi.json',
    summary: 'The OpenAPI 3.1 description of this API, with every field.',
    permissions: '`read`',
    run: async () => openApiDocument(routes),
  },
};

/** Handles all requests under `/api/`. */
export class Api {
  readonly #parts: Omit<Call, 'client' | 'by' | 'response'>;

  constructor(host: HttpHost, recorder: Recorder) {
    const runs = new Runs(host, recorder);
    const viewers = new Viewers(host, recorder, runs);
    this.#parts = { host, recorder, runs, viewers };
  }

  /** @throws {HttpStatusError} */
  async handle({ path, request, response }: HttpExchange, client: HttpClient): Promise<void> {
    const pattern = path.replace(/[^/]+$/, '{name}');
    const route = Object.values(routes).find((each) => [path, pattern].includes(each.path));
    if (route === undefined) throw new HttpStatusError(404, 'no such path; see /api/openapi.json');
    if (request.method !== route.method) throw new HttpStatusError(405, `use ${route.method}`);
    if (route.method === 'GET') client.requirePermission('read');
    const input = await inputOf(route, path, request);
    const call = { ...this.#parts, client, by: this.#nameOf(client), response };
    const output = await route.run(call, input);
    if (route.events) response.end();
    else sendJson(response, output);
  }

  stop(): void {
    this.#parts.viewers.close();
  }

  /** Returns a name such as `ci@web-1` for the token `ci`. */
  #nameOf({ name }: HttpClient): string {
    const [, token = 'dashboard'] = /'(.{1,100})'/.exec(name) ?? [];
    return `${token}@${this.#parts.host.local.name}`;
  }
}

async function inputOf(route: Route, path: string, request: IncomingMessage): Promise<unknown> {
  const parameters = Object.fromEntries(new URLSearchParams(request.url?.slice(path.length)));
  if (route.path.endsWith('{name}')) parameters['name'] = decode(path.replace(/.*\//, ''));
  const given = route.method === 'POST' ? await readBody(request) : parameters;
  const { data, error } = route.input?.safeParse(given) ?? {};
  if (error === undefined) return data;
  const problems = error.issues.map(({ path, message }) => [...path, message].join(': '));
  throw new HttpStatusError(400, problems.join('; '));
}
