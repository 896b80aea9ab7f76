import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { OperationError } from '@tserf/core/internal';
import { parseIni, type Section } from './parse-ini.js';

export type Environment = Readonly<Record<string, string | undefined>>;

export interface Profile {
  readonly name: string;
  /** The settings of both files. Those of the credentials file take precedence. */
  readonly settings: Section;
  readonly inConfigFile: Section;
  readonly inCredentialsFile: Section;
}

/** Everything from which the AWS CLI derives its credentials, region and endpoints. */
export interface Setup {
  readonly env: Environment;
  readonly configFile: string;
  readonly credentialsFile: string;
  readonly profiles: ReadonlyMap<string, Profile>;
  /** The `[services NAME]` sections. */
  readonly services: ReadonlyMap<string, Section>;
  /** The selected profile. It is empty if none was selected and there is no default one. */
  readonly profile: Profile;
  /** Whether the caller named the profile, in which case credentials in `env` don't count. */
  readonly isProfileGiven: boolean;
}

/**
 * Reads the configuration files and selects the profile.
 *
 * @throws {OperationError} With code `INVALID` if a file is malformed or the profile doesn't exist.
 */
export function readSetup(given: string | undefined, env: Environment): Setup {
  const configFile = pathOf(env['AWS_CONFIG_FILE'] ?? '~/.aws/config', env);
  const credentialsFile = credentialsFileOf(env);
  const config = parseIni(readIfPossible(configFile), configFile);
  const inConfigFile = sectionsOf('profile', config);
  const inCredentialsFile = parseIni(readIfPossible(credentialsFile), credentialsFile);
  const profileOf = (name: string): Profile => {
    const first: Section = inConfigFile.get(name) ?? new Map();
    const second: Section = inCredentialsFile.get(name) ?? new Map();
    const settings = new Map([...first, ...second]);
    return { name, settings, inConfigFile: first, inCredentialsFile: second };
  };
  const names = [...inConfigFile.keys(), ...inCredentialsFile.keys()];
  const profiles = new Map(names.map((name) => [name, profileOf(name)]));

  const variable = ['AWS_PROFILE', 'AWS_DEFAULT_PROFILE'].find((each) => env[each] !== undefined);
  const name = given ?? (variable && env[variable]);
  if (name !== undefined && !profiles.has(name)) {
    const origin = given === undefined ? ` that ${variable} names` : '';
    const text = `the profile "${name}"${origin} is in neither ${configFile} nor ${credentialsFile}`;
    const remedy =
      profiles.size === 0
        ? 'create it with "aws configure"'
        : `choose from ${[...profiles.keys()].join(', ')}`;
    throw new OperationError('INVALID', text, { remedy });
  }
  return {
    env,
    configFile,
    credentialsFile,
    profiles,
    services: sectionsOf('services', config),
    profile: profileOf(name ?? 'default'),
    isProfileGiven: given !== undefined,
  };
}

/** Returns the configured region. If there is none, that of this EC2 instance applies. */
export function regionOf({ env, profile }: Setup): string | undefined {
  return env['AWS_REGION'] ?? env['AWS_DEFAULT_REGION'] ?? profile.settings.get('region');
}

/**
 * Returns the URL that replaces the usual one of a service, if any. The SDK would look for it in
 * the profile that `AWS_PROFILE` names, even if another one is selected.
 *
 * @param service The name in a `services` section, such as `auto_scaling`.
 */
export function endpointOf({ env, profile, services }: Setup, service: string): string | undefined {
  const { name, settings } = profile;
  const ignores =
    env['AWS_IGNORE_CONFIGURED_ENDPOINT_URLS'] ?? settings.get('ignore_configured_endpoint_urls');
  if (ignores?.toLowerCase() === 'true') return undefined;
  const fromEnvironment =
    env[`AWS_ENDPOINT_URL_${service.toUpperCase()}`] || env['AWS_ENDPOINT_URL'];
  if (fromEnvironment) return fromEnvironment;
  const title = settings.get('services');
  const section = title === undefined ? undefined : services.get(title);
  if (title !== undefined && section === undefined) {
    const text = `the profile "${name}" refers to [services ${title}], which does not exist`;
    throw new OperationError('INVALID', text);
  }
  return section?.get(`${service}.endpoint_url`) || settings.get('endpoint_url') || undefined;
}

export function credentialsFileOf(env: Environment): string {
  return pathOf(env['AWS_SHARED_CREDENTIALS_FILE'] ?? '~/.aws/credentials', env);
}

/** Expands `~` and variables, as the AWS CLI does. */
export function pathOf(text: string, env: Environment): string {
  const path = text.replace(/\$(?:(\w+)|\{(\w+)\})/g, (whole, a, b) => env[a ?? b] ?? whole);
  return /^~[\\/]/.test(path) ? join(env['HOME'] || homedir(), path.slice(2)) : path;
}

/** Like the AWS CLI, this treats a file that the user may not read like one that doesn't exist. */
export function readIfPossible(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

/** Returns the sections with titles such as `profile NAME` or `profile "NAME"`, by name. */
function sectionsOf(kind: 'profile' | 'services', all: ReadonlyMap<string, Section>) {
  const found = new Map<string, Section>();
  for (const [title, section] of all) {
    const [, word, plain, , quoted] = /^(\w+)\s+(?:([^\s"']+)|(["'])(.+)\3)\s*$/.exec(title) ?? [];
    if (word === kind) found.set(plain ?? quoted ?? '', section);
    else if (title === 'default' && kind === 'profile') found.set(title, section);
  }
  return found;
}
