import { CommandError } from '@tserf/command';
import { nameProblem } from '../../secrets/names.js';

const ignoredLine = /[ \t]*(#.*)?(\n|$)/y;

const assignment =
  /[ \t]*(?:export[ \t]+)?([^\s=]+)[ \t]*=(?:[ \t]*'([^']*)'|[ \t]*"((?:[^"\\]|\\[\s\S])*)"|(?![ \t]*['"])(.*?))(?:[ \t]+#.*|[ \t]*)(?:\n|$)/y;

const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' };

/**
 * Parses `NAME=value` lines. Quoted values may span lines, and double quotes allow escapes.
 * Variables are not expanded. We don't use a dotenv library, because the common ones skip malformed
 * lines and truncate `a#b`, which would silently store the wrong password.
 *
 * @throws {CommandError} The message gives the line number, but never the line's content.
 */
export function parseEnvFile(content: string, file: string): Map<string, string> {
  const text = content.replace(/^\ufeff/, '').replaceAll('\r\n', '\n');
  const values = new Map<string, string>();
  for (let offset = 0; offset < text.length; ) {
    const match = matchAt(ignoredLine, text, offset) ?? matchAt(assignment, text, offset);
    const fail = (problem: string) =>
      new CommandError(`${file}, line ${text.slice(0, offset).split('\n').length}: ${problem}`);
    if (match === undefined) throw fail('expected NAME=value, with matching quotes');
    if (!/^[ \t]*(#|\n|$)/.test(match[0])) {
      const [, name = '', single, double, bare = ''] = match;
      const problem = values.has(name) ? `${name} is set twice` : nameProblem(name);
      if (problem !== undefined) throw fail(problem);
      values.set(name, single ?? (double === undefined ? bare.trim() : unescaped(double)));
    }
    offset += match[0].length;
  }
  return values;
}

function matchAt(pattern: RegExp, text: string, offset: number): RegExpExecArray | undefined {
  pattern.lastIndex = offset;
  return pattern.exec(text) ?? undefined;
}

function unescaped(text: string): string {
  return text.replace(/\\([nrt"\\$])/g, (_, letter: string) => escapes[letter] ?? letter);
}
