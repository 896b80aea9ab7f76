import type { Access, TemporaryToken } from './access.js';
import type { Action } from './permissions.js';

/** What decides the permissions of a script. */
export interface ScriptPermissions {
  readonly name: string;
  /** As its entry says. */
  readonly permissions: readonly Action[] | undefined;
  readonly isSerfForm: boolean;
}

/** Returns the function that gives each run of a script its token, which is empty if none is needed. Call `revoke` after the run. */
export function scriptTokens(
  access: Access,
): (script: ScriptPermissions) => Pick<TemporaryToken, 'token' | 'revoke'> {
  // Scripts for Serf cannot name their permissions, and may leave processes behind that call the agent later.
  const forSerfForm = access.grant('a script of event_handlers', ['all']);
  return ({ name, permissions, isSerfForm }) => {
    if (permissions === undefined && access.anonymous.allows('all'))
      return { token: '', revoke() {} };
    if (isSerfForm) return { token: forSerfForm.token, revoke() {} };
    return access.grant(`the 'permissions' of handler '${name}'`, permissions ?? ['read']);
  };
}
