import { defineHandler, type HandlerDefinition } from '@tserf/agent/plugin';
import { Jobs } from './jobs.js';
import { optionsSchema } from './options.js';
import { protocol } from './protocol.js';

/** Runs the commands of `tserf exec` on this node, if an operator with the role `exec@tserf` has signed them. */
const handler: HandlerDefinition<typeof optionsSchema> = defineHandler({
  name: 'exec',
  privileged: true,
  takesSignedCommands: { roles: ['exec'] },
  options: optionsSchema,
  protocol,
  setup(context) {
    const jobs = new Jobs(context);
    return {
      queries: {
        async poll(poll, call) {
          const { output, end } = await jobs.answer(poll, call.bytes);
          if (output !== undefined) call.attach(output);
          return { end };
        },
      },
      stop: () => jobs.stop(),
    };
  },
});

export default handler;
