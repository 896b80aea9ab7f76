/**
 * Rejoins flags that PowerShell has split. PowerShell splits an unquoted word with one leading dash
 * at its first dot, so `-bind=127.0.0.1` arrives as `-bind=127` and `.0.0.1`. When called through
 * npm's `tserf.ps1`, it also splits after the first colon.
 *
 * A process cannot tell which shell started it, so an argument such as `.\file` after a complete
 * flag is left alone.
 */
export function joinSplitFlags(args: readonly string[]): string[] {
  const joined: string[] = [];
  for (const [index, arg] of args.entries()) {
    if (arg === '--') return [...joined, ...args.slice(index)];
    if (isRestOf(args[index - 1] ?? '', arg)) joined.push(`${joined.pop()}${arg}`);
    else joined.push(arg);
  }
  return joined;
}

function isRestOf(flag: string, next: string): boolean {
  const [, value, colon] = /^-\w[\w-]*=([^.:\s]*)(:?)$/.exec(flag) ?? [];
  if (value === undefined) return false;
  if (colon) return !next.startsWith('-');
  return value === '' ? next.startsWith('.') : /^\.[^.\\/]/.test(next);
}
