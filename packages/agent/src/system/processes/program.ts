/** An executable and its arguments, to start as a child process. */
export interface Program {
  /** A path, or a name that is looked up in PATH. */
  readonly file: string;
  readonly args: readonly string[];
  /** On Windows, pass the arguments without quoting, because cmd.exe has its own quoting rules. */
  readonly isVerbatim?: boolean;
  /** The working directory. Default: the agent's. */
  readonly dir?: string | undefined;
  /** If `file` is the shell, the file that its command starts with, if it names one by its path. */
  readonly script?: string | undefined;
}

/** Matches a command that starts with a path, which may be quoted but needs no expansion. */
const leadingPath =
  /^\s*(?:'([^']*\/[^']*)'|"([^"$`\\]*\/[^"$`\\]*)"|([\w.@+-]*\/[\w./@+-]*))(?=[\s;&|]|$)/;

/** Returns the path that a shell command starts with. */
export function leadingPathOf(command: string): string | undefined {
  const [, singleQuoted, doubleQuoted, plain] = leadingPath.exec(command) ?? [];
  return singleQuoted ?? doubleQuoted ?? plain;
}
