import type { AgentFlags } from '@tserf/agent';
import type { Setting } from '@tserf/agent/settings';
import type { CommandContext } from '@tserf/command';
import { bool, type FlagTable, integer, list, text as textFlag } from '@tserf/command';

// A static import would be loaded at the start of every command, as they are bundled in one file.
const { flagOf, settings } = await import('@tserf/agent/settings');

const rows = Object.values<Setting>(settings).filter(({ flag }) => flag !== undefined);

/** The flags of `tserf agent`: those for files, and one for each setting that has a flag. */
export const agentFlagTable: FlagTable = {
  'config-file': list('FILE', 'Configuration file, YAML or JSON. Later files win.'),
  'config-dir': list('DIR', 'Directory of configuration files, read in the order of their names.'),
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
      // Durations too: the agent reads them by the same rules as in files.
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

/** The flags as the agent takes them. */
export function agentFlags({
  flags,
  given,
}: Pick<CommandContext<FlagTable>, 'flags' | 'given'>): AgentFlags {
  const isPath = (name: string) => name === 'config-file' || name === 'config-dir';
  const ofSettings = Object.entries(flags).filter(([name]) => !isPath(name));
  // Files and directories are one list, in the order of the command line.
  const configPaths = given.filter(({ name }) => isPath(name)).map(({ value }) => value);
  return { ...(Object.fromEntries(ofSettings) as AgentFlags), configPaths };
}
