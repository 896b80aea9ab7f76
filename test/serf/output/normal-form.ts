import type { Finished } from '../../harness/processes.ts';

/** How the outputs of a case are compared. Help texts and version lines are never compared. */
export type Form =
  /** Only the exit codes must match. */
  | 'code'
  /** The outputs are identical. */
  | 'exact'
  /** Lines can be in any order, as in a list of members. */
  | 'lines'
  /** JSON, with the entries of objects and arrays in any order. */
  | 'json'
  /** Numbers can differ, and lines can be in any order. */
  | 'numbers'
  /** Numbers can differ, but line order and whitespace can't. */
  | 'digits'
  /** tserf can add advice in parentheses to each line. Details of decoding errors can differ. */
  | 'hinted'
  /** Details of errors about invalid replies can differ, and so can `EOF` and `unexpected EOF`. */
  | 'unreadable';

/** The part of the output that must be the same from Serf and tserf. */
export function normalForm({ code, stdout, stderr }: Finished, form: Form): Finished {
  // tserf has its own messages for invalid flags and arguments.
  const isExplained =
    code === 1 && /^(==> )?Usage: |^Options go after/m.test(`${stdout}\n${stderr}`);
  if (form === 'code' || isExplained) return { code, stdout: '', stderr: '' };
  const normal = (output: string) => byForm(withoutVariableText(output), form);
  return { code, stdout: normal(stdout), stderr: normal(stderr) };
}

/**
 * Replaces help texts, version lines and random keys. For an unknown command, tserf only points to
 * the help.
 */
function withoutVariableText(output: string): string {
  // Whether JSON escapes the replacement character depends on the Go that has built Serf.
  return output
    .replaceAll('\\ufffd', '\ufffd')
    .replace(/(^|\n)(==> )?Usage: (serf|tserf)[\s\S]*$/, '$1$2(help)\n')
    .replace(/^Unknown command .*\n$/, '(help)\n')
    .replace(/^\S+(?=\nAgent Protocol: )/, '(version)')
    .replace(/^[A-Za-z\d+/]{43}=\n$/, '(key)\n');
}

function byForm(output: string, form: Form): string {
  switch (form) {
    case 'code':
    case 'exact':
      return output;
    case 'hinted':
      return withoutHints(output);
    case 'unreadable':
      return output
        .replace(/: unexpected EOF$/m, ': EOF')
        .replace(
          /: (codec\.decoder|msgpack decode error|invalid RPC response)\b.*$/m,
          ': (detail)',
        );
    case 'lines':
      return sortedLines(output);
    case 'json':
      return output.startsWith('{') ? JSON.stringify(sorted(JSON.parse(output))) : output;
    case 'numbers':
      return sortedLines(withoutDigits(output));
    case 'digits':
      return withoutDigits(output);
  }
}

/**
 * Removes parenthesized advice and the details of decoding errors. Ignores case, because Serf 0.9.4
 * capitalizes some messages.
 */
function withoutHints(output: string): string {
  return output
    .replace(/(Error decoding '[^']*': )[\s\S]*/, '$1')
    .replace(/(?<=\S) \(.*\)$/gm, '')
    .toLowerCase();
}

function withoutDigits(output: string): string {
  return output.replace(/(?<![a-z])\d+(\.\d+)*/g, '#');
}

/**
 * Sorts the lines, as well as the tags of the only member that has two tags. Also trims trailing
 * spaces, because Serf trims only the last line.
 */
function sortedLines(output: string): string {
  return output
    .replaceAll('role=web,dc=east', 'dc=east,role=web')
    .split('\n')
    .map((line) => line.trimEnd())
    .sort()
    .join('\n');
}

function sorted(value: unknown): unknown {
  if (Array.isArray(value)) {
    return value.map(sorted).sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
  }
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).map(([key, item]): [string, unknown] => [
    key,
    sorted(item),
  ]);
  return Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : 1)));
}
