import { CommandError, defineAgentCommand, showText } from '@tserf/command';
import { errorText } from '@tserf/core/internal';

export const command = defineAgentCommand({
  usage: 'reload [options]',
  description: [
    'Makes the agent reload its configuration files, as SIGHUP does, and prints what has changed. If a file is invalid, the agent keeps its configuration. New code of a plugin takes a restart.',
    'Exits with 0 if all settings were applied, with 1 if any were rejected or an added or changed plugin fails to start, and with 2 if some need a restart.',
  ],
  examples: [['tserf reload', 'Apply new handlers, tags or tokens.']],
  failure: 'Error reloading',
  async run(_, client) {
    const { applied, needRestart, warnings, errors } = await client.reload().catch((cause) => {
      if (!errorText(cause).startsWith('Unsupported command')) throw cause;
      throw new CommandError('this is a Serf agent, which reloads only on SIGHUP', { cause });
    });
    const notes = [...warnings, ...errors];
    if (needRestart.length > 0) notes.push(`Restart required to apply: ${needRestart.join(', ')}`);
    const unchanged =
      notes.length > 0
        ? 'Nothing was applied'
        : 'No setting has changed (new plugin code needs a restart)';
    const restartCode = needRestart.length > 0 ? 2 : 0;
    return {
      text: applied.length > 0 ? showText(applied.join('\n')) : unchanged,
      json: { applied, need_restart: needRestart, warnings, errors },
      note: showText(notes.join('\n')),
      exitCode: errors.length > 0 ? 1 : restartCode,
    };
  },
});
