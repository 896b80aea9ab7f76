import {
  defineHandler,
  type HandlerDefinition,
  printable,
  reasonOf,
  withSignal,
} from '@tserf/agent/plugin';
import { mail } from './mail.js';
import { eventNotice, MemberNotices, type Notice } from './notices.js';
import { type Channel, Notifier } from './notifier.js';
import { optionsSchema, webhookNames } from './options.js';
import { webhook } from './post-channel.js';
import { protocol } from './protocol.js';
import { withReasons } from './reasons.js';

/** Sends messages about members, services and events to people. */
const handler: HandlerDefinition<typeof optionsSchema> = defineHandler({
  name: 'notify',
  on: [
    'member-failed',
    'member-join',
    'member-update',
    'user:deploy-succeeded',
    'user:deploy-failed',
    'user:push-failed',
  ],
  options: optionsSchema,
  protocol,
  setup({ options, self, problem, count }) {
    const channels = webhookNames.flatMap((name) => {
      const post = options[name];
      return post === undefined ? [] : [webhook(name, post, self.name)];
    });
    if (options.mail !== undefined) channels.push(mail(options.mail, self.name));
    const problems = new Map<string, string>();
    const notifiers = channels.map(
      (channel) =>
        new Notifier(channel, options, (found, isDropped) => {
          if (isDropped) count('messages dropped');
          if (found === undefined) problems.delete(channel.name);
          else problems.set(channel.name, found);
          problem([...problems.values()].join('; ') || undefined);
        }),
    );
    const members = new MemberNotices();
    const add = (notices: readonly Notice[]) => {
      if (notices.length > 0) for (const notifier of notifiers) notifier.add(notices);
    };
    return {
      async onMembers(event, context) {
        const notices = members.of(event, options, context.members());
        const nodes = event.members.map(({ name }) => name);
        add(await withReasons(notices, nodes, context));
      },
      onUser: (event) => add([eventNotice(event)]),
      requests: {
        test: () => Promise.all(channels.map((channel) => test(channel, self.name))),
      },
      async stop() {
        await Promise.all(notifiers.map((notifier) => notifier.stop()));
      },
    };
  },
});
export default handler;

/** Sends a test message. An incident is opened and resolved. */
async function test(channel: Channel, node: string) {
  const { name, isIncident } = channel;
  const notice = { subject: 'test', what: `this is a test message from ${printable(node)}` };
  try {
    for (const news of isIncident ? [{ isProblem: true }, { isProblem: false }] : [{}])
      await withSignal([], testLimitMs, (signal) =>
        channel.send([{ ...notice, ...news }], { signal }),
      );
    return { channel: name };
  } catch (error) {
    return { channel: name, problem: reasonOf(error) };
  }
}

const testLimitMs = 20_000;
