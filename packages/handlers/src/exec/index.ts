import { defineHandler, type HandlerDefinition, readJson } from '@tserf/agent/plugin';
import { Jobs } from './jobs.js';
import { requestSchema } from './messages.js';
import { optionsSchema } from './options.js';

export type { ExecAnswer, ExecEnd, ExecRequest, ExecTerms } from './messages.js';

/** Runs the commands of `tserf exec` on this node, if an operator with the role `exec@tserf` has signed them. */
const handler: HandlerDefinition<typeof optionsSchema> = defineHandler({
  name: 'exec',
  privileged: true,
  takesSignedCommands: true,
  options: optionsSchema,
  on: ['query:_serf_tserf_exec'],
  setup(context) {
    const jobs = new Jobs(context);
    return {
      async onQuery({ text }) {
        const request = readJson(requestSchema, text);
        return request && JSON.stringify(await jobs.answer(request));
      },
      stop: () => jobs.stop(),
    };
  },
});

export default handler;
