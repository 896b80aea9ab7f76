import { isUtf8 } from 'node:buffer';
import { decodeText, errorText, memberSelector } from '@tserf/agent/experimental';
import { type HandlerContext, runJob, TserfError } from '@tserf/agent/plugin';
import type { SerfMember, Tags } from '@tserf/core';
import type { render } from './render.js';

type Cluster = Pick<HandlerContext, 'members' | 'self' | 'signal'>;

/** A fallback timeout, in case the thread hangs without hitting the renderer's own limits. */
const timeoutMs = 30_000;

/**
 * Characters that a member could put in its name or tags to terminate a line, string or statement
 * in the rendered file and inject its own content.
 */
const syntax = /[\p{Cc}\u2028\u2029"'`;{}<>$&|#\\]/u;

/**
 * Renders a Liquid template in a worker thread. In the template, `members` lists the live members
 * sorted by name, and `self` is this node. Each member has `name`, `host` and `tags`.
 *
 * @throws {TserfError} If the template is invalid. The message gives the file, line and column.
 */
export function renderTemplate(
  path: string,
  source: Uint8Array,
  cluster: Cluster,
): Promise<string> {
  return run('render', path, source, cluster);
}

/**
 * Tries a template that is being pushed on the present members. Unlike `renderTemplate`, it rejects
 * one that would silently leave something out.
 *
 * @param to Selects the nodes that will render it.
 */
export async function checkTemplate(
  path: string,
  source: Uint8Array,
  cluster: Cluster,
  to: Tags = {},
) {
  // Not every one of them needs to accept the file, so a tag that any of them has counts.
  const targets = [...cluster.members(), cluster.self].filter(await memberSelector(to));
  // The push fails for a better reason without any.
  if (targets.length === 0) return;
  const tags = Object.assign({}, ...targets.map((each) => each.tags));
  await run('check', path, source, { ...cluster, self: { ...cluster.self, tags } });
}

async function run(
  job: 'render' | 'check',
  path: string,
  source: Uint8Array,
  { self, members, signal }: Cluster,
): Promise<string> {
  const live = members()
    .filter(({ name, status }) => status === 'alive' && !syntax.test(name))
    .sort((one, other) => (one.name < other.name ? -1 : 1));
  const variables = {
    self: viewOf(withPlainTags(self)),
    members: live.map(withPlainTags).map(viewOf),
  };
  const module = new URL('./render.js', import.meta.url);
  try {
    // Any valid UTF-8 was accepted earlier, even with NUL or U+FFFD.
    const text = decodeText(source, job === 'render' && isUtf8(source) ? 'none' : 'all');
    return await runJob<typeof render>(module, job, { text, variables }, { signal, timeoutMs });
  } catch (error) {
    throw new TserfError('INVALID', `${path}: ${errorText(error)}`);
  }
}

function withPlainTags(member: SerfMember): SerfMember {
  const tags = Object.entries(member.tags).filter((pair) => !syntax.test(pair.join()));
  return { ...member, tags: Object.fromEntries(tags) };
}

function viewOf({ name, address, tags }: SerfMember) {
  return { name, host: address, tags: { ...tags } };
}
