import {
  defineHandler,
  duration,
  type HandlerDefinition,
  localPath,
  printable,
  z,
} from '@tserf/agent/plugin';
import { keptFilesOf } from '../shared/kept-files.js';
import {
  addressOf,
  type BackEnd,
  backEndOptions,
  checkBackEndOptions,
} from '../shared/pool/back-ends.js';
import { ownFileMarker, poolFile } from '../shared/pool/checked-file.js';
import { keepPool, type PoolTarget } from '../shared/pool/pool-keeper.js';
import { probeNewPorts } from '../shared/pool/probe-new-ports.js';
import { haproxyBackend } from './haproxy/haproxy.js';
import { expectNginxReload, whyReloadIsUnseen } from './nginx-reload.js';
import { observeNginx, usualPidFile } from './observe-nginx.js';
import { throttleWeights } from './throttle-weights.js';

const usualReload = 'nginx -s reload';

/** Matches names that HAProxy and nginx accept without quotes. */
const name = z.string().regex(/^[\w.:-]+$/, 'expected letters, digits and . : _ -');

const options = z
  .strictObject({
    ...backEndOptions,
    haproxy: z
      .strictObject({
        socket: localPath()
          .min(1)
          .refine(
            (path) => !/^(unix[@:]|\w+:\/\/|[^/]*:\d+$)/.test(path),
            'must be the path of a Unix socket, such as /run/haproxy/admin.sock',
          )
          .describe('The path of the stats socket, which needs `level admin`.'),
        backend: name.describe('The name of the backend.'),
        state: localPath()
          .min(1)
          .optional()
          .describe(
            'The server state file to maintain, which HAProxy reads when it starts or reloads.',
          ),
      })
      .optional()
      .describe(
        'Updates an HAProxy backend through the runtime API, without a reload. At least one of `haproxy` and `nginx` is required.',
      ),
    nginx: z
      .strictObject({
        upstream: name
          .optional()
          .describe(
            'The name of the upstream block. Without it, the file contains only the servers, for an `include` in your own block.',
          ),
        file: localPath()
          .min(1)
          .describe('The file to write. The agent needs write access to its directory.'),
        validate: z
          .string()
          .default('nginx -t')
          .describe(
            'A command that validates the configuration. If it fails, the last good file is restored.',
          ),
        reload: z.string().default(usualReload).describe('A command that reloads nginx.'),
        pid: localPath()
          .min(1)
          .optional()
          .describe(
            'The PID file of nginx, which shows whether nginx is running. If unset, `/run/nginx.pid` is used, and the state of nginx is unknown until that file has named a running process.',
          ),
        weight_interval: duration('1m').describe(
          'If only weights have changed, nginx is not reloaded until this much time has passed since the last reload.',
        ),
      })
      .optional()
      .describe('Writes an nginx upstream to a file, and reloads nginx.'),
  })
  .superRefine(checkBackEndOptions)
  .refine(({ haproxy, nginx }) => haproxy !== undefined || nginx !== undefined, {
    error: "needs 'haproxy', 'nginx' or both",
  });

/**
 * Keeps the server lists of HAProxy and nginx in sync with the members that run a service, or that
 * match a set of tags.
 *
 * @example
 * ```yaml
 * handlers:
 *   - use: "@tserf/handlers/load-balancer"
 *     with:
 *       service: shop
 *       haproxy: { socket: /run/haproxy/admin.sock, backend: web }
 * ```
 */
const handler: HandlerDefinition<typeof options> = defineHandler({
  name: 'load-balancer',
  options,
  setup(context) {
    const { haproxy, nginx, port } = context.options;
    const kept = keptFilesOf(context);
    const targets: PoolTarget[] = [];
    if (haproxy !== undefined) targets.push(haproxyBackend(haproxy, kept));
    if (nginx !== undefined) {
      // A custom command may reload a different nginx from the one in the usual PID file.
      const pidFile = nginx.pid ?? (nginx.reload === usualReload ? usualPidFile : undefined);
      const expectReload =
        pidFile === undefined
          ? undefined
          : () => expectNginxReload(pidFile, (text) => context.log.warn(text));
      const file = poolFile(
        'nginx',
        { ...nginx, kept, expectReload },
        (backEnds) => upstreamFile(nginx.upstream, backEnds),
        upstreamServers,
      );
      const throttled = throttleWeights(file, nginx.weight_interval);
      targets.push(observeNginx(throttled, nginx.pid, () => whyReloadIsUnseen(pidFile)));
    }
    return keepPool(context, port === undefined ? targets.map(probeNewPorts) : targets);
  },
});
export default handler;

/** Renders an nginx `upstream` block, or only its `server` lines if there is no name. */
function upstreamFile(name: string | undefined, backEnds: readonly BackEnd[]): string {
  const servers = backEnds.map((backEnd) => {
    const weight = backEnd.weight === 1 ? '' : ` weight=${backEnd.weight}`;
    return `server ${addressOf(backEnd)}${weight}; # ${printable(backEnd.name)}\n`;
  });
  const comment = `${ownFileMarker}. This file is replaced when membership changes.\n`;
  if (name === undefined) return comment + servers.join('');
  return `${comment}upstream ${name} {\n${servers.map((line) => `  ${line}`).join('')}}\n`;
}

/** The reverse of `upstreamFile`. */
function upstreamServers(content: string): BackEnd[] {
  const lines = content.matchAll(/^ *server \[?([^\s\]]+)\]?:(\d+)(?: weight=(\d+))?; # (.+)$/gm);
  return [...lines].map(([, host = '', port, weight = 1, name = '']) => ({
    name,
    host,
    port: Number(port),
    weight: Number(weight),
  }));
}
