/**
 * Whether a specifier is a file path rather than a package name: `./a`, `../a` or `/a`, and on
 * Windows also `.\a`, `C:\a` or `\\server\a`.
 */
export function isFilePath(text: string): boolean {
  return (process.platform === 'win32' ? /^(\.{0,2}|[a-z]:)[\\/]/i : /^\.{0,2}\//).test(text);
}
