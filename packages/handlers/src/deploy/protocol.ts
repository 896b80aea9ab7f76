import { defineRolloutKind } from '@tserf/rollout/protocol';
import { secretAuxiliaries } from './secrets/protocol.js';

export const kind = defineRolloutKind({
  plugin: 'deploy',
  noun: 'app',
  canRestart: true,
  logsCommand: 'logs',
  auxiliaries: secretAuxiliaries,
});
