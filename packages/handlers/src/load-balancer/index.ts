import { defineHandler, duration, type HandlerDefinition, printable, z } from '@tserf/agent/plugin';
import { addressOf, type BackEnd, backEndOptions } from '../shared/pool/back-ends.js';
import { poolFile } from '../shared/pool/checked-file.js';
import { keepPool, type PoolTarget } from '../shared/pool/pool-keeper.js';
import { haproxyBackend } from './haproxy/haproxy.js';
import { throttleWeights } from './throttle-weights.js';

/** What HAProxy and nginx accept as a name without quotes. */
const name = z.string().regex(/^[\w.:-]+$/, 'expected letters, digits and . : _ -');

const options = z
  .strictObject({
    ...backEndOptions,
    haproxy: z
      .strictObject({
        /** The path of the stats socket, with `level admin`. */
        socket: z.string().min(1),
        backend: name,
        /** The state file that HAProxy reads at its start. */
        state: z.string().min(1).optional(),
      })
      .optional(),
    nginx: z
      .strictObject({
        /** The name of the upstream block. Without it, the file has only the servers, for an `include` inside a block. */
        upstream: name.optional(),
        file: z.string().min(1),
        check: z.string().default('nginx -t'),
        reload: z.string().default('nginx -s reload'),
        /** A change of weights alone waits until the last reload is this old. */
        weight_interval: duration('1m'),
      })
      .optional(),
  })
  .refine(({ haproxy, nginx }) => haproxy !== undefined || nginx !== undefined, {
    error: "needs 'haproxy', 'nginx' or both",
  });

/** Keeps the servers of HAProxy and nginx up to date with the members that have certain tags. */
const handler: HandlerDefinition<typeof options> = defineHandler({
  name: 'load-balancer',
  options,
  setup(context) {
    const { haproxy, nginx } = context.options;
    const targets: PoolTarget[] = [];
    if (haproxy !== undefined) targets.push(haproxyBackend(haproxy));
    if (nginx !== undefined) {
      const file = poolFile('nginx', nginx, (backEnds) => upstreamFile(nginx.upstream, backEnds));
      targets.push(throttleWeights(file, nginx.weight_interval));
    }
    return keepPool(context, targets);
  },
});
export default handler;

/** A file for nginx: an `upstream` block, or only its servers when the block has no name. */
function upstreamFile(name: string | undefined, backEnds: readonly BackEnd[]): string {
  const servers = backEnds.map((backEnd) => {
    const weight = backEnd.weight === 1 ? '' : ` weight=${backEnd.weight}`;
    return `server ${addressOf(backEnd)}${weight}; # ${printable(backEnd.name)}\n`;
  });
  const comment = '# Written by tserf. It replaces this file when members change.\n';
  if (name === undefined) return comment + servers.join('');
  return `${comment}upstream ${name} {\n${servers.map((line) => `  ${line}`).join('')}}\n`;
}
