// The part of Caddy's configuration that tserf writes. It names no server, so that it can stay the
// same while they change. See markers.ts.
//
// Only Caddy 2.6 is made to read small bodies first. 2.11.2 keeps the body itself, and a handler
// that comes earlier and copies the request, such as `tracing`, could be left with a body that was
// already read.

import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { ownFileMarker } from '../shared/pool/checked-file.js';
import type { Markers } from './markers.js';
import type { Site } from './options.js';
import { proxyDirectives } from './proxy-directives.js';

/** Caddy tells the agent at this name which file it has loaded. No host has it (RFC 6761). */
export const statusHost = 'tserf.invalid';
export const digestHeader = 'tserf-sites';

/**
 * A pool keeps its last servers even if they have stopped, so a site also lacks a server if Caddy
 * cannot connect to any. Braces in the page would be taken for placeholders.
 */
const unavailablePage = block('handle_errors', [
  "@tserf_unavailable expression `{http.error.status_code} == 503 || {http.error.message}.startsWith('dial ')`",
  'header @tserf_unavailable Content-Type "text/html; charset=utf-8"',
  'header @tserf_unavailable Cache-Control no-store',
  `respond @tserf_unavailable \`${[
    '<!doctype html><html lang="en"><meta name="viewport" content="width=device-width">',
    '<meta name="color-scheme" content="light dark"><title>Temporarily unavailable</title>',
    '<body style="font: 1.1rem/1.5 system-ui, sans-serif; text-align: center; margin: 25vh 1rem">',
    '<h1>Temporarily unavailable</h1><p>This site is not available right now. Please try again later.',
  ].join('')}\` 503`,
]);

/**
 * Caddy 2.6 closes a request's body when it cannot connect, so its attempt at the next server fails
 * too. For that version, the script `tserf-caddy` sets the variable to a placeholder that reads the
 * body into memory. To bound that memory, the body must declare a length below 100 kB, in a protocol
 * that is known to enforce it.
 */
const keepSmallBody = [
  block('@tserf_small_body', [
    'header_regexp Content-Length ^[1-9][0-9]{0,4}$',
    'vars {http.request.proto} HTTP/1.1 HTTP/2.0',
  ]),
  'vars @tserf_small_body tserf_body "{$TSERF_READ_BODY}"',
];

export interface SitesFile {
  readonly text: string;
  readonly digest: string;
}

interface RoutedSite extends Site {
  readonly markers: Pick<Markers, 'dir' | 'capacity'>;
}

/** Caddy sends the digest for `/`, and for the path of each service that it routes. */
export function statusPath(service?: string): string {
  return service === undefined ? '/' : `/pool-${service}`;
}

export function sitesFile(sites: readonly RoutedSite[]): SitesFile {
  const blocks = sites.map(siteBlock);
  const digest = createHash('sha256').update(blocks.join()).digest('hex').slice(0, 16);
  const paths = new Set([statusPath(), ...sites.map(({ service }) => statusPath(service))]);
  const status = block(
    `http://${statusHost}`,
    [...paths].map((path) => `header ${path} ${digestHeader} ${digest}`),
  );
  const comment = `${ownFileMarker}, from the 'sites' option of its caddy plugin.`;
  return { digest, text: `${[comment, status, ...blocks].join('\n\n')}\n` };
}

/** Adds the cause to an error that Caddy finds in the first line of this file, but that precedes it. */
export function explainRefusal(reason: string): string {
  if (!reason.includes(`unrecognized directive: http://${statusHost}`)) return reason;
  return `${reason} (the site in your Caddyfile needs braces around its directives)`;
}

function siteBlock({ url, markers, directives, proxy_directives }: RoutedSite): string {
  const slots = Array.from({ length: markers.capacity }, (_, index) => index + 1);
  return block(`${url.protocol}//${url.hostname}`, [
    directives,
    ...slots.map((slot) =>
      block(`@tserf_slot_${slot} file`, [
        `root ${JSON.stringify(join(markers.dir, String(slot)))}`,
        // Caddy lists the directory, and then checks the file. A rename may come in between.
        'try_files * *',
      ]),
    ),
    ...keepSmallBody,
    'vars tserf_last none',
    readSlots(slots),
    '@tserf_empty vars tserf_last none',
    'error @tserf_empty "No server is available." 503',
    ...slots.flatMap((last) => proxyTo(slots.slice(0, last), proxy_directives)),
    // Older versions of Caddy use only one such block, and newer ones may put the user's last.
    /^\s*handle_errors\s/m.test(directives ?? '') ? undefined : unavailablePage,
  ]);
}

/** Reads the markers into variables, up to the first empty slot. */
function readSlots([slot, ...rest]: readonly number[]): string | undefined {
  if (slot === undefined) return undefined;
  return block(`route @tserf_slot_${slot}`, [
    // The path starts with a slash, which makes an address such as tcp/10.0.0.5:8000.
    `vars tserf_server_${slot} tcp{http.matchers.file.relative}`,
    `vars tserf_last slot_${slot}`,
    readSlots(rest),
  ]);
}

/** A proxy has a fixed number of upstreams, so there is one for each number of servers. */
function proxyTo(slots: readonly number[], directives?: string): string[] {
  const matcher = `@tserf_servers_${slots.length}`;
  const upstreams = slots.map((slot) => `{http.vars.tserf_server_${slot}}`);
  return [
    `${matcher} vars tserf_last slot_${slots.length}`,
    block(`reverse_proxy ${matcher} ${upstreams.join(' ')}`, [
      proxyDirectives(slots.length, directives),
    ]),
  ];
}

/** Nothing is indented, because that would change a directive's string that spans lines. */
function block(head: string, lines: readonly (string | undefined)[]): string {
  return [`${head} {`, ...lines.filter(Boolean), '}'].join('\n');
}
