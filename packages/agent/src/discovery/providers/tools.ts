import { docsLink, isOperationError, printable } from '@tserf/core/internal';
import { ProviderError } from '../../node/provider-address.js';
import { reasonOf } from '../../system/reason-of.js';

/**
 * Imports the provider from an optional tserf package.
 *
 * @throws {ProviderError} With installation instructions if the package is missing.
 */
export async function importTools(
  name: string,
  neededBy: string,
): Promise<Readonly<Record<string, unknown>>> {
  try {
    // The specifier is computed so that bundlers don't try to resolve it.
    return await import([name, 'provider'].join('/'));
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    // Distinguish a missing package from a missing module inside it.
    const isMissing = code === 'ERR_MODULE_NOT_FOUND' && message.includes(`'${name}'`);
    const problem = isMissing
      ? `${neededBy} needs the package ${name} (install it alongside tserf: see ${docsLink('guides/install.md')})`
      : `cannot load the package ${name}: ${reasonOf(cause)}`;
    throw new ProviderError(problem, { code: 'FAILED', cause, isNotInstalled: isMissing });
  }
}

/**
 * Describes an error in one line. For tserf's own errors, the cause is omitted, because it adds no
 * information and may be a long API response.
 */
export function reasonWithRemedy(error: unknown): string {
  if (!isOperationError(error)) return reasonOf(error);
  const { message, remedy } = error;
  return printable(remedy === undefined ? message : `${message} (${remedy})`);
}
