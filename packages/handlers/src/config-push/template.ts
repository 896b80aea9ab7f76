import { isUtf8 } from 'node:buffer';
import { errorText, type HandlerContext, runJob } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import type { render } from './render.js';

/** The template has limits of its own. This one stops a thread that never reaches them. */
const timeoutMs = 30_000;

/** With these, a member could end a line, a string or a statement of the file, and add its own. */
const syntax = /[\p{Cc}\u2028\u2029"'`;{}<>$&|#\\]/u;

/**
 * Renders a Liquid template in another thread. `members` are the live members by name, `self` is this node; both have `name`, `host`
 * and `tags`.
 *
 * @throws {Error} Naming the file, with the line and column of a mistake.
 */
export async function renderTemplate(
  path: string,
  source: Uint8Array,
  { self, members, signal }: Pick<HandlerContext, 'members' | 'self' | 'signal'>,
): Promise<string> {
  if (!isUtf8(source)) throw new Error(`${path} is not UTF-8, so it cannot be a template`);
  const text = Buffer.from(source).toString();
  const live = members()
    .filter(({ name, status }) => status === 'alive' && !syntax.test(name))
    .sort((one, other) => (one.name < other.name ? -1 : 1));
  const variables = {
    self: viewOf(withPlainTags(self)),
    members: live.map(withPlainTags).map(viewOf),
  };
  const module = new URL('./render.js', import.meta.url);
  try {
    return await runJob<typeof render>(
      module,
      'render',
      { text, variables },
      { signal, timeoutMs },
    );
  } catch (error) {
    throw new Error(`${path}: ${errorText(error)}`);
  }
}

function withPlainTags(member: SerfMember): SerfMember {
  const tags = Object.entries(member.tags).filter((pair) => !syntax.test(pair.join()));
  return { ...member, tags: Object.fromEntries(tags) };
}

function viewOf({ name, address, tags }: SerfMember) {
  return { name, host: address, tags: { ...tags } };
}
