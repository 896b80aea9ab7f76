import { defineHandler, type HandlerDefinition } from '@tserf/agent/plugin';
import { Sessions } from '../shared/sessions/sessions.js';
import { optionsSchema } from './options.js';
import { protocol } from './protocol.js';
import { execTask } from './task.js';

/** Runs the commands of `tserf exec` on this node, if an operator with the role `exec@tserf` has signed them. */
const handler: HandlerDefinition<typeof optionsSchema> = defineHandler({
  name: 'exec',
  privileged: true,
  takesSignedCommands: { roles: ['exec'] },
  options: optionsSchema,
  protocol,
  setup(context) {
    const sessions = new Sessions(context);
    return {
      queries: { poll: (poll, call) => sessions.answer(poll, call, execTask(context, call.bytes)) },
      stop: () => sessions.stop(),
    };
  },
});

export default handler;
