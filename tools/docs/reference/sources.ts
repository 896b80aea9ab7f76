import { existsSync, readdirSync, readFileSync } from 'node:fs';

/** The contents of all TypeScript source files in the packages. */
const sources = readdirSync('packages')
  .map((name) => `packages/${name}/src`)
  .filter((dir) => existsSync(dir))
  .flatMap((dir) =>
    readdirSync(dir, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'))
      .map((file) => readFileSync(`${dir}/${file}`, 'utf8')),
  );

/** Returns the names of all exported types that match a pattern. */
export function exportedTypes(pattern: RegExp): readonly string[] {
  return sources
    .flatMap((text) => [...text.matchAll(/^export type (\w+) =/gm)])
    .map(([, name = '']) => name)
    .filter((name) => pattern.test(name));
}

/**
 * Returns the source text of an exported type or constant, from after the `=` to the closing
 * semicolon.
 *
 * @throws {Error} If no package exports the name.
 */
export function declarationOf(name: string): string {
  const pattern = new RegExp(`^export (?:type|const) ${name} =([\\s\\S]*?[\\w'\\]]);$`, 'm');
  const [, text] = sources.map((source) => pattern.exec(source)).find(Boolean) ?? [];
  if (text === undefined) throw new Error(`no package exports ${name}`);
  return text;
}

/**
 * Returns the doc comment of a key, array element or union member in a declaration, as one line.
 *
 * @throws {Error} If it has none.
 */
export function commentOf(declaration: string, member: string): string {
  const commented = declarationOf(declaration).matchAll(/\/\*\*([\s\S]*?)\*\/[\s|]*'?([\w.-]+)/g);
  const [, comment] = [...commented].find(([, , name]) => name === member) ?? [];
  if (comment === undefined) throw new Error(`${member} in ${declaration} needs a doc comment`);
  return comment.replace(/\s*\n\s*\*?\s*/g, ' ').trim();
}
