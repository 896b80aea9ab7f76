import { ControlError, requestControl } from '@tserf/agent/plugin';
import {
  CommandError,
  commandTable,
  defineCommand,
  defineCommandGroup,
  formatFlag,
  integer,
} from '@tserf/command';

const reload = defineCommand({
  usage: 'unit reload [options] name',
  description: 'Reloads a systemd service on this machine, and waits for the result.',
  flags: formatFlag,
  examples: [['tserf unit reload haproxy', 'Apply a pushed configuration file.']],
  async run({ args: [unit = ''] }) {
    await request(['reload', unit]);
    return { json: { unit } };
  },
});

const restart = defineCommand({
  usage: 'unit restart [options] name',
  description: 'Restarts or starts a systemd service on this machine, and waits for the result.',
  flags: formatFlag,
  examples: [['tserf unit restart shop', 'Run the release that was just deployed.']],
  async run({ args: [unit = ''] }) {
    await request(['restart', unit]);
    return { json: { unit } };
  },
});

const log = defineCommand({
  usage: 'unit log [options] name',
  description: 'Prints the most recent journal entries of a systemd service on this machine.',
  flags: { lines: integer('N', 'Number of entries, at most 999. Default: 20.'), ...formatFlag },
  examples: [['tserf unit log shop', 'Find out why a release fails to start.']],
  async run({ args: [unit = ''], flags }) {
    const lines = await request(['log', unit, String(flags.lines ?? 20)]);
    return { text: lines.join('\n'), json: { unit, lines } };
  },
});

export const command = defineCommandGroup({
  name: 'unit',
  description:
    'Lets handlers control the systemd services that root has listed in /etc/tserf-control/units. Only root and the tserf user can run this command.',
  commands: commandTable({
    reload: ['Reloads a service', async () => reload],
    restart: ['Restarts a service', async () => restart],
    log: ["Prints a service's most recent log entries", async () => log],
  }),
});

function request(words: readonly string[]): Promise<string[]> {
  return requestControl(['unit', ...words]).catch((cause) => {
    throw cause instanceof ControlError ? new CommandError(cause.message, { cause }) : cause;
  });
}
