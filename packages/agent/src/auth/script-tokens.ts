import type { Access, TemporaryToken } from './access.js';
import type { Action } from './permissions.js';

/** The inputs that determine a script's permissions. */
export interface ScriptPermissions {
  readonly name: string;
  /** From the script's `handlers:` entry. */
  readonly permissions: readonly Action[] | undefined;
  readonly isSerfForm: boolean;
}

/**
 * Returns a function that issues a token for each script run. The token is empty if none is needed.
 * Call `revoke` after the run.
 */
export function scriptTokens(
  access: Access,
): (script: ScriptPermissions) => Pick<TemporaryToken, 'token' | 'revoke'> {
  // Serf-style scripts share one permanent token with full access, because they cannot declare
  // permissions and may leave background processes that call the agent later.
  const forSerfForm = access.grant('an event_handlers script', ['all']);
  // On an unrestricted agent, the same goes for scripts without `permissions`, but only until a
  // reload restricts it.
  const whileUnrestricted = access.grant('a handler script', ['all', 'read'], access.unrestricted);
  return ({ name, permissions, isSerfForm }) => {
    if (permissions === undefined && access.anonymous.allows('all'))
      return { token: '', revoke() {} };
    if (isSerfForm) return { token: forSerfForm.token, revoke() {} };
    if (permissions === undefined && access.unrestricted.allows('all'))
      return { token: whileUnrestricted.token, revoke() {} };
    return access.grant(`the 'permissions' of handler '${name}'`, permissions ?? ['read']);
  };
}
