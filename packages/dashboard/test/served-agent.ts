import { hash } from 'node:crypto';
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { type AgentOptions, startAgent } from '@tserf/agent';
import { onTestFinished } from 'vitest';
import { startDashboard } from '../src/server/dashboard.js';

/** Each token's value is the same as its name. */
export const tokens: NonNullable<AgentOptions['tokens']> = [
  { name: 'reader', sha256: hash('sha256', 'reader'), permissions: ['read'] },
  { name: 'ci', sha256: hash('sha256', 'ci'), permissions: ['read', 'monitor', 'event:deploy'] },
];

export function temporaryDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-http-'));
  onTestFinished(() => rm(dir, { recursive: true, maxRetries: 5 }));
  return dir;
}

/** Starts an agent with the dashboard. It stops when the test finishes. */
export async function serve(options: Partial<AgentOptions> = {}) {
  const agent = await startAgent(
    {
      node: 'web-1',
      profile: 'local',
      dataDir: temporaryDir(),
      bind: { host: '127.0.0.1', port: 0 },
      rpcAddr: '127.0.0.1:0',
      httpAddr: '127.0.0.1:0',
      ...options,
    },
    { httpApp: startDashboard },
  );
  onTestFinished(() => agent.shutdown());
  const address = `http://127.0.0.1:${(await agent.stats())['http']?.['address']?.split(':')[1]}`;
  const request = (path: string, body?: object, headers: Record<string, string> = {}) =>
    fetch(address + path, {
      headers: { 'content-type': 'application/json', ...headers },
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    });
  const ask = async (path: string, headers: Record<string, string> = {}) => {
    const response = await request(path, undefined, headers);
    return { status: response.status, text: await response.text() };
  };
  const json = async (path: string, headers: Record<string, string> = {}) =>
    JSON.parse((await ask(path, headers)).text);
  return { agent, address, request, ask, json };
}

/** Collects the data of server-sent events. */
export function follow<Data>({ body }: Response) {
  const events: Data[] = [];
  const input = Readable.fromWeb(body as ReadableStream);
  const lines = createInterface(input).on('error', () => {});
  lines.on('line', (line) => line.startsWith('data: ') && events.push(JSON.parse(line.slice(6))));
  const ended = new Promise<Data[]>((resolve) => input.on('close', () => resolve(events)));
  return { events, ended };
}
