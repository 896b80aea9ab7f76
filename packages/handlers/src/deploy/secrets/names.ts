import { isUtf8 } from 'node:buffer';
import { shortList } from '@tserf/agent/experimental';

/**
 * The signed action for secret and grant specs. The corresponding role for one app is
 * `secret.APP/*@tserf`.
 */
export const secretAction = 'secret';

/** Maximum number of secrets of one app. */
export const secretsLimit = 250;

/** Linux refuses to start a process with a variable of more than 128 KiB. */
export const valueLimitBytes = 64 * 1_024;

/**
 * The limit for all of an app's secrets combined. By default, a process's arguments and environment
 * are limited to 2 MiB in total.
 */
export const totalLimitBytes = 512 * 1_024;

/**
 * Variables that tserf sets itself, or that change how the shell, the dynamic linker or the Docker
 * client starts the app.
 */
const reservedName =
  /^((DEPLOY|TSERF|SERF|LD|DYLD|BASH)_.*|DOCKER_(HOST|CONTEXT|CONFIG|CERT_PATH|TLS.*)|HOME|PATH|USER|LOGNAME|SHELL|SHELLOPTS|BASHOPTS|PWD|IFS|ENV|PS4)$/;

/** The resource that holds all of an app's secrets. */
export function secretsResourceOf(app: string): string {
  return `${app}/secrets`;
}

export function grantResourceOf(app: string): string {
  return `${app}/grant`;
}

/** The label that a value is encrypted with, so that it is useless under another app or name. */
export function valueLabel(app: string, name: string): string {
  return `${app}/${name}`;
}

/** Returns the app that a deploy resource belongs to, which may be the resource itself. */
export function appOf(resource: string): string {
  return resource.replace(/\/.*/s, '');
}

/**
 * Returns why a secret name is invalid. A malformed name is not included in the message, because it
 * may be a secret value passed by mistake.
 */
export function nameProblem(name: string): string | undefined {
  if (!/^[A-Za-z]\w{0,127}$/.test(name))
    return 'the name of a secret must start with a letter and have up to 128 letters, digits and underscores';
  return reservedName.test(name)
    ? `${name} is reserved and cannot be used as a secret name`
    : undefined;
}

/** Returns why a value cannot be stored in an environment variable. */
export function valueProblem(name: string, value: Uint8Array): string | undefined {
  if (value.length > valueLimitBytes)
    return `the value of ${name} is larger than ${valueLimitBytes / 1_024} KiB (for a file, use "tserf push -secret")`;
  if (value.includes(0) || !isUtf8(value))
    return `the value of ${name} must be UTF-8 text without NUL bytes (encode it with base64)`;
  return undefined;
}

/** Lists the first few names, for a message. */
export function listNames(names: readonly string[]): string {
  return shortList(names.toSorted(), 5);
}
