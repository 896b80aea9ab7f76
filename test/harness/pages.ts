import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

/** A fenced code block of a page. */
export interface Block {
  readonly page: string;
  /** Line number of the block's first line. */
  readonly line: number;
  /** The language after the fence; empty for a block that shows output. */
  readonly language: string;
  readonly text: string;
  /** The heading of its section. */
  readonly heading: string;
}

/** Paths of all user-facing pages, relative to the repository root. */
export const pages: readonly string[] = [
  'README.md',
  ...['guides', 'plugins', 'reference', 'internals'].flatMap((part) =>
    readdirSync(join(root, 'docs', part))
      .filter((file) => file.endsWith('.md') && file !== 'README.md')
      .map((file) => `docs/${part}/${file}`),
  ),
  // The other pages in this directory are generated from help texts, whose examples are checked at
  // the source.
  'docs/reference/cli/README.md',
  'examples/README.md',
  ...['packages', 'examples'].flatMap((dir) =>
    readdirSync(join(root, dir), { withFileTypes: true })
      .filter((each) => each.isDirectory())
      .map(({ name }) => `${dir}/${name}/README.md`),
  ),
];

/**
 * Returns a page's code blocks in order, excluding diagrams. An app's definition gets the language
 * `tserf.yaml`, to tell it from an agent's configuration.
 */
export function blocksOf(page: string): readonly Block[] {
  const text = readFileSync(join(root, page), 'utf8');
  const fenced = /^```(.*)\n([\s\S]*?)^```$/gm;
  const matches = [...text.matchAll(fenced)].filter(([, language]) => language !== 'mermaid');
  return matches.map((match) => {
    const before = text.slice(0, match.index);
    // Shell comments in code blocks would be mistaken for headings.
    const prose = before.replace(fenced, '');
    return {
      page,
      line: before.split('\n').length + 1,
      language: match[2]?.startsWith('# tserf.yaml\n') ? 'tserf.yaml' : (match[1] ?? ''),
      text: match[2] ?? '',
      heading: [...prose.matchAll(/^#+ (.*)$/gm)].at(-1)?.[1] ?? '',
    };
  });
}

/** A file that a page has the reader create. */
export interface PageFile {
  /** Relative to the reader's working directory. */
  readonly path: string;
  readonly text: string;
}

/** Returns the file that a block shows, if its first line names one: `// a.ts` or `# a.yaml`. */
export function fileOf({ language, text }: Block): PageFile | undefined {
  if (!['ts', 'js', 'yaml'].includes(language)) return undefined;
  const path = /^(?:\/\/|#) (\w[\w./-]*\.(?:m?[jt]s|yaml))\n/.exec(text)?.[1];
  return path === undefined ? undefined : { path, text };
}

export function saveFile(dir: string, { path, text }: PageFile): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), text);
}

/** Compose, Swarm and Kubernetes files and app definitions, which their own suites cover. */
const otherFile = /\b(compose|stack|kustomization|notes\/tserf)\.yaml$|\bmanifests\b/;

/** Returns the absolute paths of the agent configurations in `examples/`. */
export function exampleConfigs(): readonly string[] {
  return readdirSync(join(root, 'examples'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.yaml') && !otherFile.test(name))
    .map((name) => join(root, 'examples', name));
}
