import { docsLink, serviceNamePattern } from '@tserf/agent/experimental';
import { localPath, z } from '@tserf/agent/plugin';
import { backEndOptions } from '../shared/pool/back-ends.js';

/** As many as a node can publish. */
const siteLimit = 100;

const addressPattern = /^(https?:\/\/)?(?=.{1,253}$)([a-z\d][a-z\d-]*\.)*[a-z][a-z\d-]*$/;
const port = z.int().min(1).max(65_535);

const service = z
  .string()
  .regex(serviceNamePattern, 'expected the name of an app, such as shop')
  .describe("The app that gets the site's requests, or any other service that publishes a port.");

const siteSchema = z.strictObject({
  service,
  directives: z
    .string()
    .optional()
    .describe("Caddyfile directives for the site's block, such as `encode gzip`."),
  proxy_directives: z
    .string()
    .optional()
    .describe("Subdirectives for the site's `reverse_proxy`, such as `header_up`."),
  check: z
    .string()
    .regex(/^\/\S*$/, 'expected a path, such as /up')
    .optional()
    .describe(
      "The path that is requested through Caddy every ten seconds. Any status below 500 is an answer. By default, it is the app's `health` if that is a path without a query, and otherwise `/`.",
    ),
});

export const optionsSchema = z
  .strictObject({
    sites: z
      .record(z.string(), z.union([service, siteSchema]))
      .superRefine(checkAddresses)
      .describe(
        'Maps each domain to the name of an app, or to an object with these options. With `http://` in front, a domain gets no certificate.',
      ),
    owners: z
      .record(z.string(), z.string().regex(serviceNamePattern, 'expected the name of an app'))
      .optional()
      .describe(
        "Maps a service that is a second port of an app to that app, as in `{ admin: shop }`. On this node, no other app gets the service's requests. By default, a service belongs to the app of the same name.",
      ),
    select: backEndOptions.select.describe(
      'Limits the members that may get requests, by matching patterns against tags and `name`, like `-to`. By default, a site uses all members that run its app.',
    ),
    max_loss: backEndOptions.max_loss,
    address: z
      .union([z.ipv4(), z.ipv6()])
      .default('127.0.0.1')
      .describe('Where the agent reaches Caddy. Set it if your Caddyfile has `default_bind`.'),
    http_port: port.default(80).describe('Must match the global option in your Caddyfile.'),
    https_port: port.default(443).describe('Must match the global option in your Caddyfile.'),
    dir: localPath()
      .min(1)
      .optional()
      .describe(
        'For a Caddy that you run yourself: a directory for this plugin alone, which Caddy can read. Your Caddyfile imports `sites.caddy` from it.',
      ),
    reload: z
      .string()
      .min(1)
      .optional()
      .describe('For a Caddy that you run yourself: a command that reloads it.'),
  })
  .refine(({ dir, reload }) => (dir === undefined) === (reload === undefined), {
    error: "needs both 'dir' and 'reload', or neither",
  });

export type CaddyOptions = z.output<typeof optionsSchema>;

export interface Site extends z.output<typeof siteSchema> {
  readonly url: URL;
}

export function sitesOf({ sites, http_port, https_port }: CaddyOptions): Site[] {
  return Object.entries(sites).map(([address, site]) => {
    const url = new URL(withScheme(address));
    url.port = String(url.protocol === 'http:' ? http_port : https_port);
    return { url, ...(typeof site === 'string' ? { service: site } : site) };
  });
}

/** A snippet or a variable can set the root, so this doesn't guess whose files are served. */
export function fileServerNotes(options: CaddyOptions): string[] {
  return sitesOf(options)
    .filter(({ directives = '' }) => /^\s*file_server\b/m.test(directives))
    .map(
      ({ url }) =>
        `${url.hostname} has 'file_server', which follows symbolic links as Caddy's user. If it serves an app's files, that app can let visitors download the TLS keys of all sites. Let the app serve its own files instead: see ${docsLink('guides/recipes.md#a-static-site')}`,
    );
}

function checkAddresses(sites: object, context: z.RefinementCtx): void {
  const addresses = Object.keys(sites);
  if (addresses.length > siteLimit) context.addIssue(`can have at most ${siteLimit} sites`);
  const message = 'expected a lowercase domain without a port or path, such as shop.example.com';
  for (const address of addresses)
    if (!addressPattern.test(address) || !URL.canParse(withScheme(address)))
      context.addIssue({ code: 'custom', path: [address], message });
}

function withScheme(address: string): string {
  return address.includes('://') ? address : `https://${address}`;
}
