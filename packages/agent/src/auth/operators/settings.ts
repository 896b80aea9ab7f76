import type { ConfigOf, SettingsOf, SettingTable } from '../../config/setting.js';

export const operatorSettings = {
  operators: {
    field: 'operators',
    type: 'text',
    isOwn: true,
    isReloadable: true,
    about: 'File with the SSH keys and roles of the people who may sign commands.',
    more: 'A change of the file needs no reload. See [signed commands](operators.md).',
  },
  trust_domain: {
    field: 'trustDomain',
    type: 'text',
    defaultText: 'the value of `cluster`',
    isOwn: true,
    isReloadable: true,
    isVerbatim: true,
    about:
      'Name of this cluster in signed commands. Commands signed for another trust domain are refused.',
  },
  signatures: {
    field: 'signatures',
    type: 'text',
    default: 'require',
    choices: ['require', 'log'],
    isOwn: true,
    isReloadable: true,
    about: 'With "log", commands without a valid signature are logged, but still executed.',
  },
  revoked_keys: {
    field: 'revokedKeys',
    type: 'text',
    isOwn: true,
    isReloadable: true,
    about: 'File with revoked public SSH keys, one per line.',
  },
  audit_log: {
    field: 'auditLog',
    type: 'file',
    defaultText: '`NODE/audit.jsonl` in `data_dir`',
    isOwn: true,
    about: 'File that records each signed command and its result as a line of JSON.',
  },
} as const satisfies SettingTable;

export type OperatorSettings = SettingsOf<typeof operatorSettings>;
export interface OperatorConfig extends ConfigOf<typeof operatorSettings> {
  /** With `false`, audit records go only to the file. No setting turns this off: it keeps tests out of the machine's syslog. */
  readonly auditsToSyslog?: boolean;
  /** The files and directories that this configuration was read from. */
  readonly configPaths?: readonly string[] | undefined;
}
