import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import type { Change, Run } from '@tserf/dashboard/api';
import type { Page } from 'playwright-core';
import { onTestFinished } from 'vitest';
import { type Sample, sampleCluster, sampleTime, withSync } from './sample-cluster.ts';
import { checksOf } from './sample-status.ts';

export const builtPage = new URL('../../packages/dashboard/dist/page/', import.meta.url);

export const pageFiles: Readonly<Record<string, string>> = {
  'index.html': 'text/html',
  'page.js': 'text/javascript',
  'page.css': 'text/css',
  'icon.svg': 'image/svg+xml',
  'icon-warning.svg': 'image/svg+xml',
  'icon-critical.svg': 'image/svg+xml',
};

/**
 * Serves the built page with fixed data, for tests that need reproducible screenshots or 1,000
 * nodes.
 */
export class SampleAgent {
  /** The path and the body of each action. */
  readonly posts: [string, unknown][] = [];
  readonly viewers = new Set<ServerResponse>();
  /** The error with which actions fail. */
  failure: string | undefined;
  readonly #sample: Sample;
  readonly #server = createServer((request, response) => void this.#answer(request, response));

  private constructor(sample: Sample) {
    sample.state.resources = sample.state.resources.map(withSync);
    this.#sample = sample;
  }

  /** Starts an agent that stops when the test finishes. The page's clock is frozen. */
  static async start(page: Page, sample = sampleCluster()): Promise<SampleAgent> {
    const agent = new SampleAgent(sample);
    await once(agent.#server.listen(0, '127.0.0.1'), 'listening');
    const heartbeat = setInterval(() => agent.change({}), 2_000);
    onTestFinished(() => {
      clearInterval(heartbeat);
      agent.stop();
    });
    await page.addInitScript(`Date.now = () => ${sampleTime}`);
    return agent;
  }

  url(view = ''): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/#/${view}`;
  }

  change(change: Partial<Change>): void {
    for (const viewer of this.viewers)
      viewer.write(event('change', { at: sampleTime, isComplete: true, ...change }));
  }

  stop(): void {
    this.#server.close().closeAllConnections();
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const { state, entries, detail } = this.#sample;
    const url = new URL(request.url ?? '', 'http://agent');
    const path = url.pathname.slice(1) || 'index.html';
    const reply = (status: number, body: object) =>
      response.writeHead(status).end(JSON.stringify(body));
    if (path in pageFiles) {
      response.writeHead(200, {
        'content-type': pageFiles[path],
        'content-security-policy': "default-src 'self'",
      });
      return response.end(readFileSync(new URL(path, builtPage)));
    }
    if (path === 'api/changes') {
      this.viewers.add(response.on('close', () => this.viewers.delete(response)));
      return response
        .writeHead(200, { 'content-type': 'text/event-stream' })
        .write(event('state', state));
    }
    if (path === 'api/history') {
      const { kind, without, node, limit = 100 } = Object.fromEntries(url.searchParams);
      const found = entries.filter(
        (each) =>
          (!kind || each.kind === kind) &&
          each.type !== without &&
          (!node || each.nodes.includes(node)),
      );
      return reply(200, {
        entries: found.slice(0, Number(limit)),
        hasMore: found.length > Number(limit),
      });
    }
    if (path === 'api/status') return reply(200, { headline: state.headline });
    if (path.startsWith('api/services/')) {
      const service = state.services.find(({ name }) => path.endsWith(`/${name}`));
      return reply(200, { checks: service ? checksOf(service, state.at) : [] });
    }
    if (request.method === 'GET') return reply(200, detail);

    this.posts.push([path, await json(request)]);
    if (this.failure) return reply(400, { error: this.failure });
    const run = state.runs[0] as Run;
    const answers = run.confirmed
      .slice(1)
      .map((each) => ({ ...each, text: '0.42 0.60 0.50 on 4 cores' }));
    return response.end(event('run', { ...run, kind: 'query', answers }));
  }
}

const event = (type: string, data: object) => `event: ${type}\ndata: ${JSON.stringify(data)}\n\n`;
