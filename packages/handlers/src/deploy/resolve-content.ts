import { type HandlerContext, memberSelector, z } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import type { Content, ProposedUpdate, Rollouts } from '@tserf/rollout';
import { inspectionProtocol } from './app/inspection.js';
import { lookUpTag } from './container/tag-lookups.js';

/**
 * `to` selects the deploy's targets. Only they are asked to resolve a tag, because other nodes may
 * use a different registry.
 */
const paramsSchema = z.object({ to: z.record(z.string(), z.string()).default({}) });

/**
 * Resolves a release's content to the uploaded files, a version that some node has kept, or the
 * image that a tag points to.
 */
export async function resolveContent(
  { resource: app, version, content, params }: ProposedUpdate,
  context: HandlerContext,
  rollouts: Rollouts,
): Promise<Content> {
  if (Object.keys(content).length > 0) return content;
  const kept = await rollouts.find(app, version);
  if (kept !== undefined) return kept;

  const { to } = paramsSchema.parse(params);
  const selected = context.members().filter(await memberSelector(to));
  const nodes = await nodesWith(context, app, selected);
  const image = await lookUpTag(context, nodes, { app, version });
  if (image !== undefined) return image;
  if (nodes.length > 0)
    throw new Error(
      `no node has kept ${app} ${version}: specify its directory, archive or URL (a directory path must contain a slash, as in ./build)`,
    );
  const known = (await rollouts.status()).map(({ resource }) => resource);
  if (known.includes(app))
    throw new Error(`none of the nodes selected by -to has the app '${app}'`);
  throw new Error(`no node has an app '${app}' (known apps: ${known.join(', ') || 'none'})`);
}

/**
 * Returns the members that have the app configured. Queries them directly, because the status omits
 * apps that were forgotten or removed.
 */
async function nodesWith(context: HandlerContext, app: string, members: readonly SerfMember[]) {
  const nodes = members.flatMap(({ name, status }) => (status === 'alive' ? name : []));
  if (nodes.length === 0) throw new Error('-to does not match any live member');
  const options = { nodes, timeoutMs: 3_000, signal: context.signal };
  const found: string[] = [];
  for await (const reply of context.ask(inspectionProtocol.queries.inspectApp, { app }, options))
    if (reply.status === 'ok' && reply.output === 'configured') found.push(reply.from);
  return found;
}
