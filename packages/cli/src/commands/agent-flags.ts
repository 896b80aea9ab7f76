import type { AgentFlags } from '@tserf/agent';
import type { Setting } from '@tserf/agent/settings';
import type { CommandContext } from '@tserf/command';
import { bool, type FlagTable, integer, list, text as textFlag } from '@tserf/command';

// Imported lazily, because all commands are bundled into one file and a static import would slow
// down the startup of every command.
const { flagOf, settings } = await import('@tserf/agent/settings');

const rows = Object.values<Setting>(settings).filter(({ flag }) => flag !== undefined);

/**
 * The flags of `tserf agent`: the configuration paths, plus one for each setting that has a flag.
 */
export const agentFlagTable: FlagTable = {
  'config-file': list(
    'FILE',
    'Configuration file, YAML or JSON. Later files override earlier ones.',
  ),
  'config-dir': list('DIR', 'Directory of configuration files, read in lexical order.'),
  ...Object.fromEntries(rows.map(declaration)),
};

function declaration(setting: Setting): [name: string, flag: FlagTable[string]] {
  const { type, flag = '', about, choices = [] } = setting;
  const name = flagOf(setting) ?? '';
  const value = flag.slice(name.length + 1);
  const fallback = setting.defaultText ?? (setting.default || undefined);
  const text = fallback === undefined ? about : `${about} Default: ${fallback}.`;
  switch (type) {
    case 'boolean':
      return [name, bool(setting.flagAbout ?? about)];
    case 'integer':
      return [name, integer(value, text)];
    case 'texts':
    case 'tags':
      return [name, list(value, about)];
    default:
      // Durations are passed as strings, so the agent parses them the same way as in files.
      return [
        name,
        textFlag(
          value,
          text,
          undefined,
          choices.map((word) => word.toLowerCase()),
        ),
      ];
  }
}

/** Converts parsed flags to the form that the agent expects. */
export function agentFlags({
  flags,
  given,
}: Pick<CommandContext<FlagTable>, 'flags' | 'given'>): AgentFlags {
  const isPath = (name: string) => name === 'config-file' || name === 'config-dir';
  const settingFlags = Object.entries(flags).filter(([name]) => !isPath(name));
  // Files and directories form a single list, in command-line order.
  const configPaths = given.filter(({ name }) => isPath(name)).map(({ value }) => value);
  return { ...(Object.fromEntries(settingFlags) as AgentFlags), configPaths };
}
