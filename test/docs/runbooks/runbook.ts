import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../../harness/pages.ts';

const page = readFileSync(join(root, 'docs/guides/runbooks.md'), 'utf8');

/** A shell block, or a step that is only a link to another section. */
const step = /^ *```sh\n(?<block>[\s\S]*?)^ *```$|^\d+\. \[[^\]]+\]\(#(?<anchor>[\w-]+)\)\.$/gm;

/**
 * Returns the shell blocks that a reader would run for this section of docs/guides/runbooks.md, in
 * order.
 */
export function commandsOf(anchor: string): string[] {
  const section = page.split(/^#+ /m).find((text) => anchorOf(text) === anchor);
  if (section === undefined) throw new Error(`docs/guides/runbooks.md has no section #${anchor}`);
  return [...section.matchAll(step)].flatMap(
    ({ groups }) => groups?.['block'] ?? commandsOf(groups?.['anchor'] ?? ''),
  );
}

function anchorOf(section: string): string {
  return section.slice(0, section.indexOf('\n')).toLowerCase().replaceAll(' ', '-');
}
