import { defineRolloutKind } from '@tserf/rollout/protocol';

export const kind = defineRolloutKind({ plugin: 'deploy', noun: 'app' });
