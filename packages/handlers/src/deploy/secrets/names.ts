import { isUtf8 } from 'node:buffer';
import type { Auxiliaries } from '@tserf/rollout/protocol';

/** The action of the specs for secrets and grants. Its role for one app is `secret.APP/*@tserf`. */
export const secretAction = 'secret';

/** No secret can have this name, so the grant of an app is covered by the same role as its secrets. */
export const grantName = '.grant';

/** The version of a secret that has been unset. */
export const unsetVersion = 'unset';

/** Maximum number of secrets of one app. */
export const secretsLimit = 100;

/** Linux refuses to start a process with a variable of more than 128 KiB. */
const valueLimitBytes = 64 * 1_024;

/** Enough for the largest value and the header for the most recipients. */
export const encryptedLimitBytes = 256 * 1_024;

/** For all secrets of an app. By default, the arguments and the environment of a process may have 2 MiB together. */
export const totalLimitBytes = 512 * 1_024;

/** Variables that tserf sets itself, or that change how the shell, the dynamic linker or the Docker client starts the app. */
const reservedName =
  /^((DEPLOY|TSERF|SERF|LD|DYLD|BASH)_.*|DOCKER_(HOST|CONTEXT|CONFIG|CERT_PATH|TLS.*)|HOME|PATH|USER|LOGNAME|SHELL|SHELLOPTS|BASHOPTS|PWD|IFS|ENV|PS4)$/;

export function resourceOf(app: string, name: string): string {
  return `${app}/${name}`;
}

/** Splits `APP/NAME`, and validates neither part. Undefined for the name of an app. */
export function parseResource(resource: string): { app: string; name: string } | undefined {
  const [, app, name] = /^([^/]+)\/(.*)$/s.exec(resource) ?? [];
  return app === undefined || name === undefined ? undefined : { app, name };
}

/** The app that a resource of the deploy plugin is, or belongs to. */
export function appOf(resource: string): string {
  return parseResource(resource)?.app ?? resource;
}

/** Why a secret cannot have this name. An invalid name is not quoted, because it may be a misplaced value. */
export function nameProblem(name: string): string | undefined {
  if (!/^[A-Za-z]\w{0,127}$/.test(name))
    return 'the name of a secret must begin with a letter, and have up to 128 letters, digits and underscores';
  return reservedName.test(name)
    ? `${name} is reserved, so no secret can have this name`
    : undefined;
}

/** Why an environment variable cannot have this value. */
export function valueProblem(name: string, value: Uint8Array): string | undefined {
  if (value.length > valueLimitBytes)
    return `the value of ${name} is larger than ${valueLimitBytes / 1_024} KiB (for a file, use "tserf push -secret")`;
  if (value.includes(0) || !isUtf8(value))
    return `the value of ${name} must be UTF-8 text without NUL bytes (encode it with base64)`;
  return undefined;
}

/** How the changes of secrets appear in the history and in events. */
export const secretAuxiliaries: Auxiliaries = {
  command: secretAction,
  describe({ resource, version, action }) {
    const { app, name } = parseResource(resource) ?? {};
    if (name === grantName) return `grant ${app}`;
    if (action === 'rollback') return `restore ${app} ${name}`;
    return `${version === unsetVersion ? 'unset' : 'set'} ${app} ${name}`;
  },
};
