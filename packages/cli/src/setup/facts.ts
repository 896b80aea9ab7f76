import { z } from '@tserf/agent/plugin';
import { readJson } from '@tserf/core/internal';
import semver from 'semver';
import { type AgentAddresses, agentAddressesSchema, type Listener, listenerOf } from './ports.js';
import type { Messages } from './remote.js';
import { type UnreadableState, unreadableStateIn } from './unreadable-state.js';

/** What a server is and has, before anything changes. */
export interface Facts {
  /** Why tserf cannot run on it. */
  readonly unsupported: string | undefined;
  /** The same for all addresses of one machine. */
  readonly machine: string;
  readonly hostname: string;
  readonly arch: string;
  /** Undefined if it has neither apt nor dnf. */
  readonly format: 'deb' | 'rpm' | undefined;
  /** The hash of its tserf package. Empty if that was installed in another way. */
  readonly packageHash: string | undefined;
  /** The version of its tserf package. */
  readonly version: string | undefined;
  /** Paths of its tserf package that no longer exist. */
  readonly deletedPaths: readonly string[];
  /** Which of the requested system packages it lacks. */
  readonly missingPackages: readonly string[];
  /** The user who logs in, if that user may not open the agent's socket. */
  readonly outsider: string | undefined;
  /** `joined` if the agent's user is in the group docker, and the running agent has it too. */
  readonly dockerGroup: 'absent' | 'present' | 'joined';
  /** Whether setup has added the agent's user to that group. Earlier versions kept no record. */
  readonly hasAddedDockerGroup: boolean | undefined;
  /** The files in /etc/tserf that may have an app with `image`. */
  readonly imageFiles: readonly string[];
  /** The apps' running containers, if the agent's user is in the group docker. */
  readonly containers: readonly string[] | 'unknown';
  /** Whether the agent runs, and no change of its configuration was interrupted. */
  readonly isRunning: boolean;
  /** As its agent reports it. */
  readonly unreadableState: UnreadableState;
  /** `partly` if something that `-self-managed` has created is missing. */
  readonly selfManaged: 'yes' | 'partly' | 'no';
  readonly units: Readonly<Record<'agent' | 'controlSocket' | 'caddy', Unit>>;
  readonly listeners: readonly Listener[];
  /** What its agent is configured to listen on. Known only if the agent doesn't respond. */
  readonly addresses: AgentAddresses | undefined;
  readonly caddy: CaddyFacts;
  /** `unknown` is an agent that was configured without `tserf init`, and `lost` has no keyring. */
  readonly membership: Membership | 'none' | 'unknown' | 'lost';
  /** The files from earlier runs, each with the digest that it has now. */
  readonly files: ReadonlyMap<string, string>;
}

/** A systemd unit. */
export interface Unit {
  readonly isActive: boolean;
  readonly state: 'enabled' | 'disabled' | 'masked' | 'absent';
}

interface CaddyFacts {
  readonly version: string | undefined;
  /** The global options of its Caddyfile. */
  readonly httpPort: number;
  readonly httpsPort: number;
  readonly defaultBind: string | undefined;
  /** The files in /etc/tserf that name the caddy plugin. */
  readonly configFiles: readonly string[];
  /** Whether that plugin has ever given sites to `caddy.service`. */
  readonly hasSites: boolean;
  readonly isDropInDeleted: boolean;
}

export interface Membership {
  readonly name: string;
  /** Hashes of the gossip keys, which tell apart two clusters with the same name. */
  readonly keyHashes: readonly string[];
  /** The contents of `operators` and `revoked_keys`. */
  readonly operators: string;
  readonly revokedKeys: string;
  /** The names of the live members. Empty if the agent doesn't respond. */
  readonly nodes: readonly string[];
}

const architectures = new Map([
  ['Linux x86_64', 'x64'],
  ['Linux aarch64', 'arm64'],
]);

const membersSchema = z.object({ members: z.array(z.object({ name: z.string() })) });
const shownConfigSchema = z.object({ settings: agentAddressesSchema });

/** Interprets the messages of `inspect.sh`, which was asked about `requestedPackages`. */
export function factsOf(messages: Messages, requestedPackages: readonly string[]): Facts {
  const all = (key: string) => messages.get(key) ?? [];
  const one = (key: string) => all(key)[0] ?? '';
  const decoded = (key: string) => Buffer.from(one(key), 'base64').toString();
  const membership: Membership = {
    name: readJson(z.string(), one('cluster')) ?? one('cluster'),
    keyHashes: all('key'),
    operators: decoded('operators'),
    revokedKeys: decoded('revoked'),
    nodes: readJson(membersSchema, decoded('members'))?.members.map(({ name }) => name) ?? [],
  };
  const otherwise = (['lost', 'unknown'] as const).find((each) => messages.has(each)) ?? 'none';
  return {
    unsupported: whyUnsupported(one('system'), one('systemd'), one('libc')),
    machine: one('machine'),
    hostname: one('hostname'),
    arch: architectures.get(one('system')) ?? '',
    format: (['deb', 'rpm'] as const).find((format) => format === one('format')),
    packageHash: all('package')[0],
    version: semver.valid(one('version')) ?? undefined,
    deletedPaths: all('deleted'),
    missingPackages: requestedPackages.filter((name) => all('missing').includes(name)),
    outsider: all('outsider')[0],
    dockerGroup:
      (['present', 'joined'] as const).find((each) => each === one('docker-group')) ?? 'absent',
    hasAddedDockerGroup: messages.has('docker-group-added')
      ? one('docker-group-added') === 'yes'
      : undefined,
    imageFiles: all('image-file'),
    containers: messages.has('containers-unknown') ? 'unknown' : all('container'),
    isRunning: messages.has('running'),
    unreadableState: unreadableStateIn(decoded('status')),
    selfManaged: (['yes', 'partly'] as const).find((each) => each === one('self-managed')) ?? 'no',
    units: {
      agent: unitOf('tserf', all('unit')),
      controlSocket: unitOf('tserf-control.socket', all('unit')),
      caddy: unitOf('caddy', all('unit')),
    },
    listeners: all('listener').map(listenerOf),
    addresses: readJson(shownConfigSchema, one('settings'))?.settings,
    caddy: {
      version: semver.coerce(one('caddy-version'))?.version,
      httpPort: Number(all('caddy-http_port')[0] ?? 80),
      httpsPort: Number(all('caddy-https_port')[0] ?? 443),
      defaultBind: all('caddy-default_bind')[0],
      configFiles: all('caddy-file'),
      hasSites: messages.has('caddy-sites'),
      isDropInDeleted: messages.has('caddy-drop-in-deleted'),
    },
    membership: membership.name && messages.has('key') ? membership : otherwise,
    files: new Map(
      all('file').map((line) => {
        const [name = '', digest = ''] = line.split(' ');
        return [name, digest];
      }),
    ),
  };
}

/** Each line has a unit's name, and the output of `systemctl is-active` and `is-enabled`. */
function unitOf(name: string, lines: readonly string[]): Unit {
  const words = lines.map((line) => line.split(' ')).find(([unit]) => unit === name);
  const [, activity, enablement] = words ?? [];
  const isActive = activity === 'active' || activity === 'reloading';
  if (!enablement || enablement === 'not-found') return { isActive, state: 'absent' };
  if (enablement.startsWith('masked')) return { isActive, state: 'masked' };
  return { isActive, state: enablement === 'disabled' ? 'disabled' : 'enabled' };
}

function whyUnsupported(system: string, systemd: string, libc: string): string | undefined {
  if (!architectures.has(system)) return `tserf needs Linux on x86_64 or aarch64, not ${system}`;
  if (Number(/^systemd (\d+)/.exec(systemd)?.[1] ?? 0) < 239)
    return `tserf needs systemd 239 or later, and this server runs ${systemd || 'without systemd'}`;
  if (Number(/^glibc 2\.(\d+)/.exec(libc)?.[1] ?? 0) < 28)
    return `tserf needs glibc 2.28 or later, and this server has ${libc || 'another C library'}`;
  return undefined;
}
