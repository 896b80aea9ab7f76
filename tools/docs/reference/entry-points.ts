import { entryPoints } from '../../build/entry-points.mjs';
import { code, type Sections, table } from './markdown.ts';

const levels = { stable: 'Stable', experimental: 'Experimental', internal: 'Internal' };

export function entryPointSections(): Sections {
  const all = entryPoints();
  const rows = Object.entries(levels).map(([level, title]) => {
    const specifiers = all.filter((each) => each.stability === level).map((each) => each.specifier);
    return [title, specifiers.sort().map(code).join(', ')];
  });
  return { entryPoints: table(['Level', 'Entry points'], rows) };
}
