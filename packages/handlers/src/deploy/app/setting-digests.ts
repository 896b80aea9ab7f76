import { createHash } from 'node:crypto';
import { areValidDigests, type SettingDigests } from '@tserf/agent/experimental';
import type { AppOptions } from './options.js';

/** The options that determine what runs. The others adapt an app to its machine. */
const comparedOptions = ['run', 'command', 'docker_options', 'shared', 'writable'] as const;

/** Four hex digits tell values apart, but so many values share them that they confirm no guess. */
const digestLength = 4;

/** A credential that is shorter than this might be found in a dictionary. */
const unguessableLength = 24;

const credentialPattern = /pass|pw|secret|token|key|auth|credential|salt|(\b|_)pin(\b|_)/i;

interface NodeFacts {
  /** The node's name and addresses. */
  readonly identity: readonly string[];
  /** The names of the app's secrets, which override variables. */
  readonly secrets: readonly string[];
}

/** Describes an app's settings, so that nodes can compare them without revealing them. */
export function settingDigests(options: AppOptions, node: NodeFacts): SettingDigests {
  const own = [
    ...node.identity,
    options.dir,
    options.port?.toString() ?? options.env['PORT'],
    portOf(options.health),
  ];
  const digestOf = (name: string, value: string) =>
    own.some((word) => word && mentions(value, word)) ? null : hashOf(name, concealed(name, value));
  const settings: Record<string, string | null> = {};
  const env: typeof settings = {};
  for (const key of comparedOptions) {
    const option = options[key] ?? [];
    const value = typeof option === 'string' ? option : Object.values(option).sort().join('\n');
    if (options.per_node.includes(key)) settings[`'${key}'`] = null;
    else if (value !== '') settings[`'${key}'`] = digestOf(key, value);
  }
  for (const [name, value] of Object.entries(options.env))
    env[`env ${name}`] = node.secrets.includes(name) ? null : digestOf(name, value);
  for (const name of options.per_node)
    if (!comparedOptions.some((key) => key === name)) env[`env ${name}`] = null;
  if (areValidDigests({ ...settings, ...env })) return { ...settings, ...env };
  // There are too many variables to name them.
  const common = Object.entries(env).filter(([, digest]) => digest !== null);
  return { ...settings, "'env'": hashOf('env', common.sort().join()) };
}

function portOf(health: AppOptions['health']): string | undefined {
  const url = health?.http ?? health?.tcp;
  return url && new URL(url).port;
}

function mentions(value: string, word: string): boolean {
  const literal = word.replace(/\W/g, '\\$&');
  return new RegExp(`(?<![A-Za-z\\d])${literal}(?![A-Za-z\\d])`).test(value);
}

/** Drops what looks like a password, in case it is in the configuration instead of a secret. */
function concealed(name: string, value: string): string {
  if (credentialPattern.test(name) && value.length < unguessableLength) return '';
  return value
    .replace(/:\/\/\S*@/g, '://')
    .replace(/([\w-]+)=[^\s;&]*/g, (pair, key) => (credentialPattern.test(key) ? key : pair));
}

function hashOf(name: string, value: string): string {
  return createHash('sha256').update(`${name}=${value}`).digest('hex').slice(0, digestLength);
}
