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
    about: 'Lowest level to log: TRACE, DEBUG, INFO, WARN or ERR, in any case.',
    more: '`tserf monitor` has a level of its own.',
  },
  enable_syslog: {
    field: 'enableSyslog',
    type: 'boolean',
    flag: 'syslog',
    about: 'Write the log to syslog as well.',
  },
  syslog_facility: {
    field: 'syslogFacility',
    type: 'text',
    default: 'LOCAL0',
    isAnyCase: true,
    about: 'Facility for syslog, in any case.',
  },
  disable_log_sharing: {
    field: 'disableLogSharing',
    type: 'boolean',
    isOwn: true,
    isReloadable: true,
    about: 'Do not send the end of the log to the dashboards of other members.',
    more: 'Any member can ask for it, and it contains the output of scripts that have failed.',
  },
} as const satisfies SettingTable;

type Table = typeof dataDirSettings & typeof logSettings;

export type SystemSettings = SettingsOf<Table>;
export type SystemConfig = ConfigOf<Table>;
