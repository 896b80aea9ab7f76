import { KeptFiles } from '@tserf/agent/experimental';
import type { HandlerContext } from '@tserf/agent/plugin';

/** Keeps copies in a plugin's directory, and says so in its log. */
export function keptFilesOf(context: Pick<HandlerContext, 'dir' | 'log'>): KeptFiles {
  return new KeptFiles(context, (text) => context.log.warn(text));
}
