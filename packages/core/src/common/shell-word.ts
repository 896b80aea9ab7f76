/** Quotes a word for a POSIX shell if necessary. */
export function shellWord(word: string): string {
  return /^[\w./@%+=:,-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}

/**
 * Quotes a path for this platform's shell if necessary. On Windows, the result works in both
 * cmd.exe and PowerShell.
 */
export function shellPath(path: string): string {
  if (process.platform !== 'win32') return shellWord(path);
  // A backslash before the closing quote would be parsed as an escape.
  return /^[\w./\\:-]+$/.test(path) ? path : `"${path.replace(/\\+$/, '$&$&')}"`;
}
