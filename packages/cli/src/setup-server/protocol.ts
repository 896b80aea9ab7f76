// What `tserf setup` and the programs that it runs on a server tell each other. The shell scripts in
// `scripts` repeat the prefix and the paths.
import { stateWarning } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';

/**
 * Starts each message from the server, as in `tserf-setup: KEY VALUE`. Other lines come from login
 * scripts and failing commands.
 */
export const messagePrefix = 'tserf-setup: ';

/** What a server records about its setup, in a directory that only root can write to. */
export const records = {
  /** The files in /etc/tserf that came from `-config`, one per line. */
  files: '/etc/tserf-control/setup-files',
  /** Exists while the running agent may not match its files. */
  unfinished: '/etc/tserf-control/setup-unfinished',
  /** Whether setup has added the agent's user to the group docker: `yes` or `no`. */
  dockerGroup: '/etc/tserf-control/setup-docker-group',
  /** Holds copies of the files that setup has replaced or deleted without having written them. */
  copies: '/etc/tserf-control/setup-copies',
} as const;

export const selfManagedFile = 'self-managed.yaml';
export const selfManagedDropIn = '/etc/systemd/system/tserf.service.d/self-managed.conf';

/** This shows before any change if possible, and otherwise once the packages are installed. */
export const noDockerGroupText =
  "it has no group docker, which an app with 'image' needs (install Docker, as with -install=docker.io, or limit the app to the servers that run it, with 'where' or hosts/)";

/** A path below /etc/tserf. No part starts with a dot. */
export const fileNamePattern = /^[\w@][\w@.+-]*(\/[\w@][\w@.+-]*)*$/;

/** Whether the agent reads this file in /etc/tserf as configuration. */
export const isSettingsFile = (name: string) =>
  /^(?!package(-lock)?\.json$)[^/]+(?<!\.schema)\.([Yy][Aa]?[Mm][Ll]|json)$/.test(name);

/** The status numbers the warnings of several plugins, as in `state-file.2`. */
export const isStateWarning = ({ name }: { readonly name: string }) =>
  name.split('.')[0] === stateWarning;

const fileName = z.string().regex(fileNamePattern);

const fileSchema = z.strictObject({
  name: fileName,
  base64: z.string(),
  isExecutable: z.boolean(),
});

export type ConfigFile = z.output<typeof fileSchema>;

/** Sent on standard input, because the invitation and the files contain secrets. */
export const requestSchema = z.strictObject({
  /** For a server that has no cluster yet. */
  init: z.strictObject({ invitation: z.string(), bind: z.string().optional() }).optional(),
  write: z.array(fileSchema),
  remove: z.array(fileName),
  becomesSelfManaged: z.boolean(),
  /** Whether the server needs `caddy.service`, which is then enabled and started if it isn't. */
  usesCaddy: z.boolean(),
  restoresCaddyDropIn: z.boolean(),
  /** A user to add to the tserf group. */
  admit: z.string().optional(),
  /** Whether to add the agent's user to the group docker, and restart the agent. */
  joinsDockerGroup: z.boolean(),
  /** The reverse. It is sent only if needed, because an older package refuses unknown fields. */
  leavesDockerGroup: z.literal(true).optional(),
  /** Whether the cluster has another live member, which this server must reach. */
  needsPeer: z.boolean(),
  timeoutMs: z.number(),
});

export type Request = z.output<typeof requestSchema>;

/** Describes a server whose agent is healthy. */
export const reportSchema = z.object({
  node: z.string(),
  /** The cluster's live members, including this one. */
  members: z.array(z.object({ name: z.string(), address: z.string(), port: z.number() })),
  /** The plugins that run on this node. */
  plugins: z.array(z.string()),
  /** The apps whose secrets this node doesn't have. */
  lacksSecrets: z.array(z.string()),
  warnings: z.array(z.string()),
  /** The warnings about unreadable state files. An older package doesn't send them. */
  unreadableState: z.array(z.string()).default([]),
});

export type Report = z.output<typeof reportSchema>;
