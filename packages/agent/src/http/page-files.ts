import { readFile } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createRequire } from 'node:module';

/** The files of `@tserf/dashboard` with their types, by path. They contain no data, and so need no token. */
export const pageFiles: ReadonlyMap<string, PageFile> = new Map([
  ['/', { name: 'index.html', type: 'text/html' }],
  ['/page.js', { name: 'page.js', type: 'text/javascript' }],
  ['/page.css', { name: 'page.css', type: 'text/css' }],
  ['/icon.svg', { name: 'icon.svg', type: 'image/svg+xml' }],
]);

interface PageFile {
  readonly name: string;
  readonly type: string;
}

export async function sendPageFile(
  { name, type }: PageFile,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const path = createRequire(import.meta.url).resolve(`@tserf/dashboard/${name}`);
  const isPacked = /\bgzip\b/.test(String(request.headers['accept-encoding']));
  const content = await readFile(isPacked ? `${path}.gz` : path);
  response.writeHead(200, {
    'content-type': `${type}; charset=utf-8`,
    ...(isPacked && { 'content-encoding': 'gzip' }),
  });
  response.end(content);
}
