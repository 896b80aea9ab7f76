import { encodingProblem } from '@tserf/agent/experimental';
import { CommandError } from '@tserf/command';
import { nameProblem } from '../../secrets/names.js';

const ignoredLine = /[ \t]*(#.*)?(\n|$)/y;

const assignment =
  /[ \t]*(?:export[ \t]+)?([^\s=]+)[ \t]*=(?:[ \t]*'([^']*)'|[ \t]*"((?:[^"\\]|\\[\s\S])*)"|(?![ \t]*['"])([^\n]*))(?:[ \t]+#.*|[ \t]*)(?:\n|$)/y;

const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' };

/**
 * What shells, Compose and dotenv-expand would replace. Without braces, only an uppercase name
 * counts, because generated passwords and hashes contain dollar signs too.
 */
const expansion = /\$([{(]|[A-Z_][A-Z\d_]*\b)/;

/** The placeholders of dotenvx, SOPS and 1Password. */
const placeholder = /^(encrypted:|ENC\[|op:\/\/)/;

/**
 * Parses `NAME=value` lines. Quoted values may span lines, and double quotes allow escapes.
 * A value that other tools would read differently is refused. We don't use a dotenv library, because
 * the common ones skip malformed lines and truncate `a#b`, which would silently store the wrong
 * password.
 *
 * @param names The variables to return. Default: all.
 * @throws {CommandError} The message gives the line number, but never the line's content.
 */
export function parseEnvFile(
  content: string,
  file: string,
  names: readonly string[] = [],
): Map<string, string> {
  const text = content.replaceAll('\r\n', '\n');
  const values = new Map<string, string>();
  for (let offset = 0; offset < text.length;) {
    const match = matchAt(ignoredLine, text, offset) ?? matchAt(assignment, text, offset);
    const fail = (problem: string) =>
      new CommandError(`${file}, line ${text.slice(0, offset).split('\n').length}: ${problem}`);
    if (match === undefined) throw fail('expected NAME=value, with matching quotes');
    const [line, name = '', single, double, rest = ''] = match;
    const bare = rest.replace(/[ \t]#.*/s, '').trim();
    if (!/^[ \t]*(#|\n|$)/.test(line) && (names.length === 0 || names.includes(name))) {
      if (values.has(name)) throw fail(`${name} is set twice`);
      const garbled = encodingProblem(single ?? double ?? bare);
      const problem =
        nameProblem(name) ?? (garbled && `the value ${garbled}`) ?? ambiguityOf(double, bare);
      if (problem !== undefined) throw fail(problem);
      values.set(name, single ?? (double === undefined ? bare : unescaped(double)));
    }
    offset += line.length;
  }
  return values;
}

/** Says why a double-quoted or unquoted value may not mean what it literally says. */
function ambiguityOf(double: string | undefined, bare: string): string | undefined {
  const literally = 'to store the value as written, put it in single quotes';
  if (expansion.test(double?.replace(/\\./g, ' ') ?? bare))
    return `tserf does not expand variables or commands (write out the result or, ${literally})`;
  if (placeholder.test(double ?? bare))
    return `tserf cannot decrypt or look up this value (pipe the decrypted file to -env-file=- or, ${literally})`;
  if (/^[\u201c\u201d\u201e\u2018\u2019]/.test(bare))
    return `replace the curly quotes with straight ones (or, ${literally})`;
  if (/[\r\u200b\ufeff]|\u00a0#/.test(bare))
    return `the value has an invisible character (remove it or, ${literally})`;
  if (/^[A-Za-z]:\\[^\\]/.test(double ?? ''))
    return `in double quotes, a backslash begins an escape (${literally})`;
  if (/^`|\\/.test(bare))
    return `tools disagree about backticks and unquoted backslashes (${literally})`;
  return undefined;
}

function matchAt(pattern: RegExp, text: string, offset: number): RegExpExecArray | undefined {
  pattern.lastIndex = offset;
  return pattern.exec(text) ?? undefined;
}

function unescaped(text: string): string {
  return text.replace(/\\([nrt"\\$])/g, (_, letter: string) => escapes[letter] ?? letter);
}
