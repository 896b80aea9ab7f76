import { readFile, rm, writeFile } from 'node:fs/promises';
import { ControlError, requestControl } from '@tserf/agent/experimental';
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
  async run({ args: [unit = ''], io }) {
    // A hook doesn't survive the restart of its own agent, so it leaves word that it got this far.
    const marker = (await runsIn(unit)) ? io.env['TSERF_RESTART_MARKER'] : undefined;
    if (marker) await writeFile(marker, '');
    try {
      await request(['restart', unit]);
    } catch (error) {
      if (marker) await rm(marker, { force: true });
      throw error;
    }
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

/** Whether this process belongs to a systemd service. */
async function runsIn(unit: string): Promise<boolean> {
  const groups = await readFile('/proc/self/cgroup', 'utf8').catch(() => '');
  const name = unit.endsWith('.service') ? unit : `${unit}.service`;
  return groups.split('\n').some((group) => group.endsWith(`/${name}`));
}

function request(words: readonly string[]): Promise<string[]> {
  return requestControl(['unit', ...words]).catch((cause) => {
    throw cause instanceof ControlError ? new CommandError(cause.message, { cause }) : cause;
  });
}
