import { defineProtocol } from '@tserf/client';
import { z } from 'zod';
import { agentPlugin } from './declared-queries.js';

/** Asks agents whether a gossip key change would survive a restart. The reply contains no keys. */
export const keyringQuery = defineProtocol({
  plugin: agentPlugin,
  queries: {
    keyring: {
      permission: 'read',
      input: z.object({}),
      output: z.object({ file: z.enum(['writable', 'read-only', 'none']) }),
    },
  },
}).queries.keyring;
