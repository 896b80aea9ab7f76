/** What to start as a child process. */
export interface Program {
  /** A path, or a name that is looked up in PATH. */
  readonly file: string;
  readonly args: readonly string[];
  /** On Windows: the arguments are joined with spaces as they are, because cmd.exe has quoting rules of its own. */
  readonly isVerbatim?: boolean;
  /** The working directory. Default: that of the agent. */
  readonly dir?: string | undefined;
}
