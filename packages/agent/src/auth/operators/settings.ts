import type { ConfigOf, SettingsOf, SettingTable } from '../../config/setting.js';

export const operatorSettings = {
  operators: {
    field: 'operators',
    type: 'file',
    isOwn: true,
    isReloadable: true,
    about: 'File that lists the SSH keys and roles of the operators who may sign commands.',
    more: 'Changes to the file take effect without a reload. See [signed commands](../guides/operators.md).',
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
    about: 'With "log", commands without a valid signature are logged but still executed.',
  },
  revoked_keys: {
    field: 'revokedKeys',
    type: 'file',
    isOwn: true,
    isReloadable: true,
    about: 'File that lists revoked SSH public keys, one per line.',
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
  /**
   * If `false`, audit records go only to the file. This is not a user setting; tests use it to stay
   * out of the machine's syslog.
   */
  readonly auditsToSyslog?: boolean;
}
