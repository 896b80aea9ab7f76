import type { LineCounter, YAMLError } from 'yaml';
import { type Position, SourceSyntaxError } from './source-tree.js';

export const quoteIt = 'put the value in quotes';

/**
 * Turns a syntax error into advice on what to type instead. The library's messages are not used
 * because they refer to grammar rules and may quote a secret. To avoid leaking secrets, the advice
 * quotes only known keys.
 */
export function describeYamlError(
  text: string,
  counter: LineCounter,
  problem: YAMLError,
  knownKeys: ReadonlySet<string>,
): SourceSyntaxError {
  const { line, col } = counter.linePos(problem.pos[0]);
  const lines = text.split('\n');
  const fail = (message: string, at: Position = { line, column: col }) =>
    new SourceSyntaxError(message, at);
  const here = lines[line - 1] ?? '';

  if (here.startsWith('${', col - 2))
    return fail(`inside [ ] or { }, put a reference in quotes: "\${env:NAME}"`, {
      line,
      column: col - 1,
    });
  switch (problem.code) {
    case 'TAB_AS_INDENT':
      return fail('indent with spaces, not with tabs');
    case 'MULTIPLE_DOCS':
      return fail('a file can contain only one YAML document: remove this line');
    case 'BAD_DQ_ESCAPE':
      return fail(
        'invalid escape in double quotes: write \\\\ for a backslash, or use single quotes',
      );
  }
  if (problem.message.startsWith('Missing closing')) {
    const opened = lines.findIndex((text) => openQuote.test(text));
    const column = openQuote.exec(lines[opened] ?? '')?.[1]?.length ?? 0;
    return fail('the closing quote is missing', { line: opened + 1, column: column + 1 });
  }
  const bracket = /end with a ([\]}])/.exec(problem.message)?.[1];
  if (bracket !== undefined) return fail(`"${bracket}" is missing above this line`);

  const separator = separatorProblem(here, knownKeys);
  if (separator !== undefined) return fail(separator);
  const indented = wrongIndentation(lines, line, col, knownKeys);
  if (indented !== undefined) return indented;
  if (/^\s*(- )?[\w.$-]+:\s/.test(here) || /^\s*- /.test(here)) return fail(quoteIt);
  return fail('expected KEY: VALUE');
}

const noBreakAdvice =
  'replace the no-break spaces, which come from copying a web page, with ordinary ones';

/** Finds a no-break space where YAML needs a space. It then causes errors that say something else. */
export function noBreakSpaceIn(text: string): SourceSyntaxError | undefined {
  for (const [index, line] of text.split('\n').entries()) {
    const start = /^ *(-|(- )?[\w.$-]+:)?\u00a0/.exec(line)?.[0];
    if (start)
      return new SourceSyntaxError(noBreakAdvice, { line: index + 1, column: start.length });
  }
  return undefined;
}

/** Matches an opening quote that is not closed on the same line. */
const openQuote = /^((?:.*?[\s[{,])?)(["'])(?:(?!\2).)*$/;

/** Describes an invalid separator between a line's key and value, if there is one. */
export function separatorProblem(line: string, knownKeys: ReadonlySet<string>): string | undefined {
  const [, key, sign] = /^[\s{[]*(?:- )?([\w.$-]+)(:(?=[^ \t\r\n])|\s*=)/.exec(line) ?? [];
  if (sign === undefined) return undefined;
  const name = key !== undefined && knownKeys.has(key) ? `"${key}:"` : 'the colon';
  if (sign === ':') return `put a space after ${name}`;
  return name === 'the colon' ? 'expected KEY: VALUE' : `write ${name} instead of "${key}${sign}"`;
}

/** Detects whether the error's line, or the next one, is misaligned with the line above it. */
function wrongIndentation(
  lines: readonly string[],
  line: number,
  column: number,
  knownKeys: ReadonlySet<string>,
): SourceSyntaxError | undefined {
  const here = lines[line - 1] ?? '';
  const hasColon = /:(\s|$)/.test(here.slice(column - 1));
  // The library reports an over-indented line at the position of the preceding value.
  const wrong = here.slice(0, column - 1).trim() === '' || hasColon ? line : line + 1;
  const above = lines.slice(0, wrong - 1).findLast((text) => /^\s*[^\s#]/.test(text)) ?? '';
  const found = indentOf(lines[wrong - 1] ?? '');
  // In a list item, subsequent keys must align with the first key after the dash.
  const [, dash = '', key = ''] = /^(\s*- +)([\w.$-]+):(?:\s|$)/.exec(above) ?? [];
  const isInItem = dash !== '' && found > indentOf(above);
  const expected = isInItem ? dash.length : indentOf(above);
  if (expected === found || (lines[wrong - 1] ?? '').trim() === '') return undefined;
  const first = knownKeys.has(key) ? `"${key}"` : 'the first key of the item';
  const where = isInItem ? `, below ${first}` : ' as in the line above';
  return new SourceSyntaxError(`wrong indentation: got ${found}, expected ${expected}${where}`, {
    line: wrong,
    column: found + 1,
  });
}

function indentOf(line: string): number {
  return line.length - line.trimStart().length;
}

export function quoted(key: string | undefined, knownKeys: ReadonlySet<string>): string {
  return key !== undefined && knownKeys.has(key) ? `'${key}'` : 'this key';
}
