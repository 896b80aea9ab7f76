import { code, type Sections, table } from './markdown.ts';
import { commentOf, declarationOf, exportedTypes } from './sources.ts';

/**
 * Types that don't get their own section. Users never see a `DecodeError`, and the engine's codes
 * are listed with `ClusterErrorCode`.
 */
const withoutSection = ['DecodeErrorCode', 'EngineStartErrorCode'];

/**
 * Renders a table for each exported type named `…ErrorCode`, using the doc comments of its members.
 */
export function errorSections(): Sections {
  const types = exportedTypes(/ErrorCode$/).filter((name) => !withoutSection.includes(name));
  return Object.fromEntries(types.map((name) => [name, table(['Code', 'Meaning'], rowsOf(name))]));
}

function rowsOf(declaration: string): (readonly string[])[] {
  const text = declarationOf(declaration).replace(/\/\*\*[\s\S]*?\*\//g, '');
  const [, array] = /typeof (\w+)/.exec(text) ?? [];
  if (array !== undefined) return rowsOf(array);
  return [...text.matchAll(/'(\w+)'|\w+ErrorCode/g)].flatMap(([type, member]) => {
    if (member !== undefined) return [[code(member), commentOf(declaration, member)]];
    return withoutSection.includes(type) ? rowsOf(type) : [];
  });
}
