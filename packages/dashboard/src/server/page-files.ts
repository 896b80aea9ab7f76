import { readFile } from 'node:fs/promises';
import type { HttpExchange } from '@tserf/agent/http';

/** The same directory, whether this module runs from `src` or from `dist`. */
const pageDir = new URL('../../dist/page/', import.meta.url);

/** The page's static files by path. They contain no cluster data, so they don't require a token. */
const pageFiles = new Map([
  ['/', { name: 'index.html', type: 'text/html' }],
  ['/page.js', { name: 'page.js', type: 'text/javascript' }],
  ['/page.css', { name: 'page.css', type: 'text/css' }],
  ['/icon.svg', { name: 'icon.svg', type: 'image/svg+xml' }],
  ['/icon-warning.svg', { name: 'icon-warning.svg', type: 'image/svg+xml' }],
  ['/icon-critical.svg', { name: 'icon-critical.svg', type: 'image/svg+xml' }],
]);

/** Serves a static file. Resolves to false if the path doesn't match one. */
export async function servePageFile({ path, request, response }: HttpExchange): Promise<boolean> {
  const file = pageFiles.get(path);
  if (file === undefined) return false;
  const acceptsGzip = /\bgzip\b/.test(String(request.headers['accept-encoding']));
  const content = await readFile(new URL(acceptsGzip ? `${file.name}.gz` : file.name, pageDir));
  response.writeHead(200, {
    'content-type': `${file.type}; charset=utf-8`,
    ...(acceptsGzip && { 'content-encoding': 'gzip' }),
  });
  response.end(content);
  return true;
}
