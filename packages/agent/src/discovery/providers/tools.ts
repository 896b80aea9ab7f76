import { isOperationError, printable } from '@tserf/core/internal';
import { ProviderError } from '../../node/provider-address.js';
import { reasonOf } from '../../system/reason-of.js';

/**
 * Loads the provider of a package of tserf that only those install who need it.
 *
 * @throws {ProviderError} that says what to install
 */
export async function importTools(
  name: string,
  neededBy: string,
): Promise<Readonly<Record<string, unknown>>> {
  try {
    // Not a literal: bundlers would want to find it.
    return await import([name, 'provider'].join('/'));
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    // A module that is missing inside the package is another error.
    const isMissing = code === 'ERR_MODULE_NOT_FOUND' && message.includes(`'${name}'`);
    const problem = isMissing
      ? `${neededBy} needs the package ${name} (install it beside tserf: see docs/guides/install.md)`
      : `cannot load the package ${name}: ${reasonOf(cause)}`;
    throw new ProviderError(problem, { code: 'FAILED', cause, isNotInstalled: isMissing });
  }
}

/** What went wrong, in one line. The errors of tserf's packages are complete without their causes, which may be long answers. */
export function reasonWithRemedy(error: unknown): string {
  if (!isOperationError(error)) return reasonOf(error);
  const { message, remedy } = error;
  return printable(remedy === undefined ? message : `${message} (${remedy})`);
}
