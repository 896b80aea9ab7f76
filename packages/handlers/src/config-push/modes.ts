// Decides who can read a pushed file. The mode in a manifest is that of a new file, and the limit for
// one that a node replaces for the first time. Each push carries it over from the one before, so that
// a new node gets the mode that the others have, whatever the source has by then.

const group = 0o070;
const others = 0o007;
const read = 0o444;

/** Takes all access from the group and from other users if they cannot read a file with `limit`. */
export function limitReaders(mode: number, limit: number): number {
  const excluded = [group, others].filter((users) => (mode & ~limit & users & read) !== 0);
  return excluded.reduce((left, users) => left & ~users, mode);
}

export interface NewMode {
  readonly mode: number;
  /** Set if the operator should know that the source's privacy was, or was not, passed on. */
  readonly notice?: 'like-source' | 'wider-than-source' | undefined;
}

/**
 * Returns a file's mode for the manifest.
 *
 * @param source The source's mode. Undefined for a pipe, whose mode says nothing about its content.
 * @param earlier What the previous push gave the file. Undefined for its first push.
 */
export function newMode(
  source: number | undefined,
  earlier: number | 'usual' | undefined,
): NewMode {
  const usual = usualMode(source);
  const limited = (mode: number) => limitReaders(mode, source ?? mode);
  if (earlier === undefined)
    return { mode: limited(usual), notice: limited(usual) === usual ? undefined : 'like-source' };
  const mode = earlier === 'usual' ? usual : earlier;
  return { mode, notice: limited(mode) === mode ? undefined : 'wider-than-source' };
}

/** The mode that puts no limit on a file's readers. */
export function usualMode(source: number | undefined): number {
  return (source ?? 0) & 0o100 ? 0o755 : 0o644;
}
