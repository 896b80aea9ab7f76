import { memberSelector } from '@tserf/agent/experimental';
import { askMembers, type HandlerContext, outputsOf, TserfError, z } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import type { Content, ProposedUpdate, Rollouts } from '@tserf/rollout';
import { inspectionProtocol } from './app/inspection.js';
import { nodesWithApp } from './app/processes.js';
import { digestOf } from './app/release.js';
import { lookUpTag } from './container/tag-lookups.js';

const paramsSchema = z.object({
  /**
   * Selects the deploy's targets. Only they are asked to resolve a tag, because other nodes may use
   * a different registry.
   */
  to: z.record(z.string(), z.string()).default({}),
  /** Set by `-reinstall`, which would do nothing to a release that is already installed. */
  mustBeNew: z.boolean().default(false),
});

/**
 * Resolves a release's content to the uploaded files, a version that some node has kept, or the
 * image that a tag points to.
 */
export async function resolveContent(
  { resource: app, version, content, params, remark }: ProposedUpdate,
  context: HandlerContext,
  rollouts: Rollouts,
): Promise<Content> {
  const { to, mustBeNew } = paramsSchema.parse(params);
  if (
    mustBeNew &&
    // `find` misses a release that runs but is not confirmed, as after an interrupted deploy.
    (nodesWithApp(await context.inventory(), app, version).length > 0 ||
      (await rollouts.find(app, version)).content !== undefined)
  )
    throw new TserfError(
      'INVALID',
      `-reinstall needs a new version, because ${app} ${version} keeps its dependencies for a rollback (tserf deploy ${app} VERSION SOURCE -reinstall)`,
    );
  if (Object.keys(content).length > 0) return content;
  const kept = await rollouts.find(app, version);
  if (kept.content !== undefined) {
    if (digestOf({ version, content: kept.content }) !== undefined)
      remark(
        `The registry was not asked, because the nodes have kept ${app} ${version}. If that tag has moved, deploy a new tag, or pass the new digest with -checksum=sha256:HEX.`,
      );
    return kept.content;
  }
  // A silent node of the app may have kept the version, and its tag may have moved since.
  const listed = new Set(nodesWithApp(await context.inventory(), app).map(({ name }) => name));
  const requireReplies = (unknown: Iterable<string>) => {
    const silent = [...unknown].filter((name) => listed.has(name));
    if (silent.length > 0)
      throw new TserfError(
        'UNREACHABLE',
        `cannot look up ${app} ${version}: ${kept.mismatch ?? `no response from ${silent.join(', ')}`}`,
      );
  };
  requireReplies(kept.silent);

  const selected = context.members().filter(await memberSelector(to));
  const { nodes, unknown } = await nodesWith(context, app, selected);
  if (nodes.length === 0) requireReplies(unknown);
  const image = await lookUpTag(context, nodes, { app, version });
  if (image !== undefined) return image;
  if (nodes.length > 0)
    throw new TserfError(
      'NOT_FOUND',
      `no node has kept ${app} ${version}: specify its directory, archive or URL (a directory path must contain a slash, as in ./build)`,
    );
  const known = (await rollouts.status()).map(({ resource }) => resource);
  if (known.includes(app))
    throw new TserfError('NOT_FOUND', `none of the nodes selected by -to has the app '${app}'`);
  throw new TserfError(
    'NOT_FOUND',
    `no node has an app '${app}' (known apps: ${known.join(', ') || 'none'})`,
  );
}

/**
 * Returns the members that have the app configured. Queries them directly, because the status omits
 * apps that were forgotten or removed.
 */
async function nodesWith(context: HandlerContext, app: string, members: readonly SerfMember[]) {
  const live = members.flatMap(({ name, status }) => (status === 'alive' ? name : []));
  if (live.length === 0) throw new TserfError('NOT_FOUND', '-to does not match any live member');
  const options = { timeoutMs: 3_000, signal: context.signal };
  const ask = (nodes: readonly string[]) =>
    context.ask(inspectionProtocol.queries.inspectApp, { app }, { ...options, nodes });
  const { outputs, unknown } = outputsOf(await askMembers(live, ask, { tries: 1 }));
  return {
    nodes: live.filter((name) => outputs.get(name) === 'configured'),
    unknown: [...unknown.keys()],
  };
}
