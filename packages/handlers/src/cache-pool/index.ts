import { unescape as decodeName } from 'node:querystring';
import { defineHandler, type HandlerDefinition, localPath, z } from '@tserf/agent/plugin';
import { keptFilesOf } from '../shared/kept-files.js';
import { type BackEnd, backEndOptions, checkBackEndOptions } from '../shared/pool/back-ends.js';
import { ownFileMarker, poolFile } from '../shared/pool/checked-file.js';
import { keepPool, type PoolTarget } from '../shared/pool/pool-keeper.js';

const options = z
  .strictObject({
    ...backEndOptions,
    pool: z
      .string()
      .regex(/^[\w-]+$/, 'expected letters, digits, - and _')
      .default('cache')
      .describe('The name of the pool in twemproxy.'),
    listen: z
      .string()
      .regex(/^(\/[\w.:/[\]-]+|[\w.:[\]-]+:\d+)$/, 'expected an address such as 127.0.0.1:22121')
      .default('127.0.0.1:22121')
      .describe('The address that twemproxy listens on: `HOST:PORT` or the path of a socket.'),
    redis: z
      .boolean()
      .default(false)
      .describe('Set to `true` for Redis servers, or `false` for memcached.'),
    settings: z
      .record(z.string().regex(/^\w+$/), z.union([z.string(), z.int(), z.boolean()]))
      .refine(
        (settings) => !('servers' in settings),
        "must not have 'servers', which the plugin writes",
      )
      .default({})
      .describe(
        'Additional twemproxy settings, such as `{ timeout: 400 }`. `hash` is `murmur` unless you set it here.',
      ),
    file: localPath()
      .min(1)
      .optional()
      .describe(
        'The twemproxy configuration file. The plugin replaces the entire file, and keeps a copy of yours. At least one of `file` and `json` is required.',
      ),
    validate: z
      .string()
      .default('nutcracker -t -c {}')
      .describe('A command that validates `file`. `{}` is replaced with the path of the file.'),
    reload: z
      .string()
      .optional()
      .describe(
        'A command that runs after `file` has changed, or after `json` has changed if there is no `file`.',
      ),
    json: localPath()
      .min(1)
      .optional()
      .describe('The path of a JSON file that lists the servers, for applications to read.'),
  })
  .superRefine(checkBackEndOptions)
  .refine(({ file, json }) => file !== undefined || json !== undefined, {
    error: "needs 'file', 'json' or both",
  })
  .refine(({ file, json }) => file === undefined || file !== json, {
    path: ['json'],
    error: "must not be the same as 'file'",
  });

type Options = z.output<typeof options>;

/**
 * Keeps a cache pool's server list in sync with the members that match a set of tags. Writes a
 * twemproxy configuration, a JSON list, or both.
 *
 * @example
 * ```yaml
 * handlers:
 *   - use: "@tserf/handlers/cache-pool"
 *     with:
 *       select: { role: cache }
 *       port: 11211
 *       file: /etc/nutcracker/nutcracker.yml
 *       reload: tserf unit restart nutcracker
 * ```
 */
const handler: HandlerDefinition<typeof options> = defineHandler({
  name: 'cache-pool',
  options,
  setup(context) {
    const { file, json, validate, reload } = context.options;
    const kept = keptFilesOf(context);
    const targets: PoolTarget[] = [];
    if (file !== undefined) {
      const contentOf = (backEnds: readonly BackEnd[]) => twemproxyFile(context.options, backEnds);
      targets.push(
        poolFile('twemproxy', { file, kept, validate, reload }, contentOf, twemproxyServers),
      );
    }
    if (json !== undefined) {
      const ownReload = file === undefined ? reload : undefined;
      targets.push(
        poolFile('list', { file: json, kept, reload: ownReload }, listFile, listServers),
      );
    }
    return keepPool(context, targets);
  },
});
export default handler;

/**
 * Renders the twemproxy configuration. Ketama hashes server names, so a key moves only when its own
 * server is added or removed, and not when a server's address changes.
 */
function twemproxyFile(
  { pool, listen, redis, settings }: Options,
  backEnds: readonly BackEnd[],
): string {
  // Use murmur, because twemproxy's default hash (fnv1a_64) maps keys that differ only in their
  // last characters to the same server.
  const all = { listen, redis, hash: 'murmur', distribution: 'ketama', ...settings };
  const lines = Object.entries(all).map(([name, value]) => `  ${name}: ${JSON.stringify(value)}\n`);
  // twemproxy wants IPv6 addresses without brackets, so the entries must be quoted.
  const servers = backEnds.map(
    ({ name, host, port, weight }) =>
      `    - "${host}:${port}:${weight} ${encodeURIComponent(name)}"\n`,
  );
  const comment = `${ownFileMarker}. This file is replaced when membership changes.\n`;
  return `${comment}${pool}:\n${lines.join('')}  servers:\n${servers.join('')}`;
}

/** The reverse of `twemproxyFile`. */
function twemproxyServers(content: string): BackEnd[] {
  const lines = content.matchAll(/^ +- "(\S+):(\d+):(\d+) (\S+)"$/gm);
  return [...lines].map(([, host = '', port, weight, name = '']) => ({
    name: decodeName(name),
    host,
    port: Number(port),
    weight: Number(weight),
  }));
}

const listSchema = z.array(
  z.object({ name: z.string(), host: z.string(), port: z.int(), weight: z.number() }),
);

/** The reverse of `listFile`. Other JSON lists no members, but a damaged file is an error. */
function listServers(content: string): BackEnd[] {
  return content.trim() === '' ? [] : (listSchema.safeParse(JSON.parse(content)).data ?? []);
}

function listFile(backEnds: readonly BackEnd[]): string {
  return `${JSON.stringify(backEnds, undefined, 2)}\n`;
}
