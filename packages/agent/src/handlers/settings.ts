import type { ConfigOf, SettingsOf, SettingTable } from '../config/setting.js';
import type { HandlerConfig } from './handler-config.js';
import type { HandlerSettings } from './handler-schema.js';

export const handlersSettings = {
  event_handlers: {
    field: 'eventHandlers',
    type: 'texts',
    flag: 'event-handler=FILTER=SCRIPT',
    isReloadable: true,
    about:
      'Scripts to run on events, such as member-join,user:deploy=./deploy.sh. Without a filter, a script runs on every event.',
  },
  event_handler_timeout: {
    field: 'eventHandlerTimeoutMs',
    type: 'duration',
    isReloadable: true,
    isOwn: true,
    about: 'Time limit for an event_handlers script, after which its process group is killed.',
  },
  handlers: {
    field: 'handlers',
    type: 'entries',
    isReloadable: true,
    isOwn: true,
    about: 'Scripts and plugins to run on events, each with its own queue, conditions and timeout.',
  },
} as const satisfies SettingTable;

export type HandlersSettings = SettingsOf<typeof handlersSettings, HandlerSettings>;
export type HandlersConfig = ConfigOf<typeof handlersSettings, HandlerConfig>;
