import { operatorSettings } from '../../auth/operators/settings.js';
import { accessSettings } from '../../auth/settings.js';
import type { SettingTable } from '../../config/setting.js';
import { discoverySettings } from '../../discovery/settings.js';
import { handlersSettings } from '../../handlers/settings.js';
import { httpSettings } from '../../http/settings.js';
import {
  addressSettings,
  encryptionSettings,
  gossipSettings,
  identitySettings,
  sizeLimitSettings,
  snapshotSettings,
} from '../../node/settings.js';
import { rpcSettings } from '../../rpc/settings.js';
import { statusSettings } from '../../status/settings.js';
import { dataDirSettings, logSettings } from '../../system/settings.js';
import { telemetrySettings } from '../../telemetry/settings.js';

export { flagOf, type Setting } from '../../config/setting.js';

/*
 * Assembles the settings of all features. Each setting is one row in its feature's `settings.ts`.
 * Everything else is derived from those rows: the `AgentConfig` type, file validation, the
 * published JSON Schema, the flags and help of `tserf agent`, `tserf config show`, reloading, and
 * the reference documentation.
 *
 * To add a setting, add a row and run `npm run docs:reference`. Constraints beyond the type belong
 * in the feature's `check-settings.ts`. A `settings.ts` imports only types, because the CLI loads
 * them all to parse its flags.
 */

const pidFileSettings = {
  pid_file: {
    field: 'pidFile',
    type: 'file',
    flag: 'pidfile=FILE',
    isOwn: true,
    about: 'File to write the process ID to. It is removed when the agent exits.',
  },
} as const satisfies SettingTable;

const signalSettings = {
  leave_on_terminate: {
    field: 'leaveOnTerminate',
    type: 'boolean',
    isReloadable: true,
    about: 'On SIGTERM, leave the cluster gracefully instead of exiting immediately with status 1.',
  },
  skip_leave_on_interrupt: {
    field: 'skipLeaveOnInterrupt',
    type: 'boolean',
    isReloadable: true,
    about: 'On SIGINT, exit immediately with status 1 instead of leaving the cluster gracefully.',
  },
} as const satisfies SettingTable;

const ec2Settings = {
  'ec2.node_name': {
    type: 'text',
    isOwn: true,
    about: 'Instance metadata path to read the node name from, such as instance-id.',
  },
  'ec2.advertise': {
    type: 'text',
    isOwn: true,
    about: 'Instance metadata path to read the advertise address from, such as public-ipv4.',
    more: 'The port is taken from `bind`.',
  },
  'ec2.tags': {
    type: 'tags',
    isOwn: true,
    isReloadable: true,
    about:
      'Tags whose values are read from instance metadata paths, such as zone: placement/availability-zone.',
  },
} as const satisfies SettingTable;

/**
 * Accepted but ignored. `$schema` is for editors, and the others appear in Serf configuration
 * files.
 */
const ignoredSettings = {
  $schema: { type: 'text', about: 'URL of the JSON Schema, for editors.' },
  validate_node_names: {
    type: 'boolean',
    about: 'Accepted for compatibility with Serf. Has no effect.',
  },
  MsgpackUseNewTimeFormat: {
    type: 'boolean',
    about: 'Accepted for compatibility with Serf. Has no effect.',
  },
} as const satisfies SettingTable;

const node = { ...identitySettings, ...pidFileSettings };
const addresses = { ...addressSettings, ...rpcSettings, ...accessSettings };
const joining = {
  ...discoverySettings,
  ...snapshotSettings,
  ...dataDirSettings,
  ...signalSettings,
};
const events = { ...handlersSettings, ...sizeLimitSettings };
const logging = { ...logSettings, ...telemetrySettings, ...httpSettings };

/** The settings, grouped by their table headings in docs/reference/configuration.md. */
export const settingGroups = {
  'The node': node,
  Addresses: addresses,
  'Joining and leaving': joining,
  Status: statusSettings,
  'Events and queries': events,
  Encryption: encryptionSettings,
  'Signed commands': operatorSettings,
  'Amazon EC2': ec2Settings,
  'Timing and behavior': gossipSettings,
  'Logs and metrics': logging,
};

/**
 * All settings, by configuration file key. A dot denotes nesting, as in
 * `mdns: { interface: eth0 }`.
 */
export const settings = {
  ...node,
  ...addresses,
  ...joining,
  ...statusSettings,
  ...events,
  ...encryptionSettings,
  ...operatorSettings,
  ...ec2Settings,
  ...gossipSettings,
  ...logging,
  ...ignoredSettings,
};
