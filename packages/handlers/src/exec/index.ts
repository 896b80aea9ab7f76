import { defineHandler, type HandlerDefinition } from '@tserf/agent/plugin';
import { Sessions } from '../shared/sessions/sessions.js';
import { optionsSchema } from './options.js';
import { protocol } from './protocol.js';
import { execTask } from './task.js';

const unrestrictedNote =
  "exec has no 'allow' list, so the role exec@tserf is a shell as the agent's user, who can read the gossip key and the node's secrets";

/**
 * Runs `tserf exec` commands on this node, provided that an operator with the role `exec@tserf`
 * signed them. At most 32 commands run at a time.
 *
 * @example
 * ```yaml
 * handlers:
 *   - use: "@tserf/handlers/exec"
 *     with:
 *       allow: [uptime, df -h *]
 *       command_timeout: 5m
 * ```
 */
const handler: HandlerDefinition<typeof optionsSchema> = defineHandler({
  name: 'exec',
  privileged: true,
  takesSignedCommands: { roles: ['exec'] },
  options: optionsSchema,
  review: ({ allow }) => ({ notes: allow === undefined ? [unrestrictedNote] : [] }),
  protocol,
  setup(context) {
    const sessions = new Sessions(context);
    return {
      queries: {
        poll: (poll, call) => sessions.answer(poll, call, execTask(context, call.bytes, poll)),
      },
      stop: () => sessions.stop(),
    };
  },
});

export default handler;
