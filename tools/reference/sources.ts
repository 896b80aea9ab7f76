import { existsSync, readdirSync, readFileSync } from 'node:fs';

/** The text of every TypeScript source of the packages. */
const sources = readdirSync('packages')
  .map((name) => `packages/${name}/src`)
  .filter((dir) => existsSync(dir))
  .flatMap((dir) =>
    readdirSync(dir, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'))
      .map((file) => readFileSync(`${dir}/${file}`, 'utf8')),
  );

/** The names of all exported types that match a pattern. */
export function exportedTypes(pattern: RegExp): readonly string[] {
  return sources
    .flatMap((text) => [...text.matchAll(/^export type (\w+) =/gm)])
    .map(([, name = '']) => name)
    .filter((name) => pattern.test(name));
}

/**
 * The source text after the `=` of an exported type or constant, up to the semicolon that ends it.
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
 * The doc comment above a key, an array element or a union member of a declaration, as one line.
 *
 * @throws {Error} If it has none.
 */
export function commentOf(declaration: string, member: string): string {
  const commented = declarationOf(declaration).matchAll(/\/\*\*([\s\S]*?)\*\/[\s|]*'?([\w.-]+)/g);
  const [, comment] = [...commented].find(([, , name]) => name === member) ?? [];
  if (comment === undefined) throw new Error(`${member} in ${declaration} needs a doc comment`);
  return comment.replace(/\s*\n\s*\*?\s*/g, ' ').trim();
}
