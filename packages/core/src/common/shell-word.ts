/** Quotes a word for a shell, unless it is plain. */
export function shellWord(word: string): string {
  return /^[\w./@%+=:,-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}

/** Quotes a path for the shell of this machine, unless it is plain. On Windows, the result suits both cmd.exe and PowerShell. */
export function shellPath(path: string): string {
  if (process.platform !== 'win32') return shellWord(path);
  // Programs read a backslash before a quote as an escape.
  return /^[\w./\\:-]+$/.test(path) ? path : `"${path.replace(/\\+$/, '$&$&')}"`;
}
