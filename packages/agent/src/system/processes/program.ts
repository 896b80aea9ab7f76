/** An executable and its arguments, to start as a child process. */
export interface Program {
  /** A path, or a name that is looked up in PATH. */
  readonly file: string;
  readonly args: readonly string[];
  /** On Windows, pass the arguments without quoting, because cmd.exe has its own quoting rules. */
  readonly isVerbatim?: boolean;
  /** The working directory. Default: the agent's. */
  readonly dir?: string | undefined;
}
