import { createHash } from 'node:crypto';
import { basename } from 'node:path';
import { reasonOf } from '@tserf/agent/experimental';
import {
  defineHandler,
  type HandlerContext,
  type HandlerDefinition,
  printable,
} from '@tserf/agent/plugin';
import { eventNotice, type Notice } from './alerts/notices.js';
import type { Channel, IncidentChange, Report } from './channels/channel.js';
import { mail } from './channels/mail.js';
import { webhook } from './channels/post-channel.js';
import { watchJoins } from './joins.js';
import { type Options, optionsSchema, webhookNames } from './options.js';
import { protocol } from './protocol.js';
import { ledgerFormat, SavedLedger } from './senders/saved-ledger.js';
import { Sender } from './senders/sender.js';

/**
 * Sends alerts about services and nodes, and notices about events, to chat, email and paging
 * services. Nodes with the same channel coordinate, so that each message is normally sent once.
 *
 * @example
 * ```yaml
 * handlers:
 *   - use: "@tserf/handlers/notify"
 *     with:
 *       slack: https://hooks.slack.com/services/T0/B0/xyz
 * ```
 */
const handler: HandlerDefinition<typeof optionsSchema> = defineHandler({
  name: 'notify',
  on: ['user:deploy-succeeded', 'user:deploy-failed', 'user:push-failed', 'user:secret-failed'],
  options: optionsSchema,
  review: (options) => ({
    notes: channelsOf(options, '').flatMap((channel) => unsharedNote(channel, options) ?? []),
  }),
  protocol,
  async setup(context) {
    const { options, self } = context;
    const problems = new Map<Channel, string>();
    const senders = await Promise.all(
      channelsOf(options, self.name).map((channel) =>
        startSender(channel, context, (problem) => {
          if (problem === undefined) problems.delete(channel);
          else problems.set(channel, problem);
          context.problem([...problems.values()].join('; ') || undefined);
        }),
      ),
    );
    const add = (notice: Notice) => {
      for (const sender of senders) sender.add(notice);
    };
    if (options.joins) void watchJoins(context, add);
    return {
      onUser: (event, { eventId }) => add(eventNotice(event, eventId)),
      requests: {
        test: () => Promise.all(senders.map((sender) => test(sender, context))),
      },
      async stop() {
        await Promise.all(senders.map((sender) => sender.stop()));
      },
    };
  },
});
export default handler;

function channelsOf(options: Options, node: string): Channel[] {
  const webhooks = webhookNames.flatMap((name) => {
    const post = options[name];
    return post === undefined ? [] : [webhook(name, post, node)];
  });
  return options.mail === undefined ? webhooks : [...webhooks, mail(options.mail, node)];
}

/** Returns a note if nodes cannot tell which others have the same channel. */
function unsharedNote({ name, publicId }: Channel, options: Options): string | undefined {
  if ((publicId ?? options.shared_as) !== undefined) return undefined;
  return `every node with ${name} sends its own copy: set 'shared_as' to take turns`;
}

async function startSender(
  channel: Channel,
  context: HandlerContext<Options>,
  setProblem: (problem: string | undefined) => void,
): Promise<Sender> {
  const { options, log } = context;
  // Alerts must also work on a read-only file system.
  const file = await context.stateFile(`${channel.type}.json`, ledgerFormat).catch((error) => {
    log.warn(`${reasonOf(error)}; alerts may be repeated after a restart`);
    return undefined;
  });
  const ledger = new SavedLedger(file);
  const note = unsharedNote(channel, options);
  if (note !== undefined) log.info(note);
  const identity = JSON.stringify([channel.name, channel.publicId, options.shared_as]);
  const id = createHash('sha256').update(identity).digest('hex').slice(0, 16);
  return new Sender(channel, ledger, {
    context,
    node: context.self.name,
    cluster: context.clusterName,
    // Include the directory name, which identifies the handler, because a node may run several.
    requestName: `notify/${file === undefined ? 'notify' : basename(context.dir)}/${id}`,
    isShared: note === undefined,
    periods: {
      groupWaitMs: options.group_wait,
      failedForMs: options.failed_for,
      repeatWindowMs: options.repeat_window,
    },
    sendsAlerts: options.alerts,
    delivered(result, problem) {
      if (result !== 'failed') context.count(`messages ${result}`);
      setProblem(problem);
    },
  });
}

/** Sends a test message. For PagerDuty, it opens an incident and resolves it. */
async function test(sender: Sender, { self, clusterName }: HandlerContext<Options>) {
  const summary = `test: this is a test message from ${printable(self.name)}`;
  const incident = (action: IncidentChange['action']): IncidentChange => ({
    key: 'test',
    cluster: clusterName,
    action,
    severity: 'critical',
    summary,
  });
  const report: Report = {
    lines: [summary],
    incidents: [incident('trigger'), incident('resolve')],
  };
  const channel = sender.channelName;
  try {
    return { channel, problem: await sender.test(report) };
  } catch (error) {
    return { channel, problem: reasonOf(error) };
  }
}
