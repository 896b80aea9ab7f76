import type { ConfigOf, SettingsOf, SettingTable } from '../config/setting.js';

export const dataDirSettings = {
  data_dir: {
    field: 'dataDir',
    type: 'file',
    flag: 'data-dir=DIR',
    isOwn: true,
    defaultText: '$STATE_DIRECTORY, or ~/.local/state/tserf',
    about: 'Directory for handler state that must survive a restart.',
    more: 'Each node and each handler gets its own subdirectory.',
  },
} as const satisfies SettingTable;

export const logSettings = {
  log_level: {
    field: 'logLevel',
    type: 'text',
    flag: 'log-level=LEVEL',
    default: 'INFO',
    choices: ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERR'],
    isAnyCase: true,
    isReloadable: true,
    about: 'Minimum log level: TRACE, DEBUG, INFO, WARN or ERR (case-insensitive).',
    more: '`tserf monitor` sets its own level.',
  },
  enable_syslog: {
    field: 'enableSyslog',
    type: 'boolean',
    flag: 'syslog',
    about: 'Also send the log to syslog.',
  },
  syslog_facility: {
    field: 'syslogFacility',
    type: 'text',
    default: 'LOCAL0',
    isAnyCase: true,
    about: 'Syslog facility (case-insensitive).',
  },
  disable_log_sharing: {
    field: 'disableLogSharing',
    type: 'boolean',
    default: true,
    isOwn: true,
    isReloadable: true,
    about: 'Do not share recent log lines with the dashboards of other members.',
    more: 'With `false`, any member can request these lines, which include command lines and the output of failed scripts. If several files have this setting, `true` wins.',
  },
} as const satisfies SettingTable;

type Table = typeof dataDirSettings & typeof logSettings;

export type SystemSettings = SettingsOf<Table>;
export type SystemConfig = ConfigOf<Table>;
