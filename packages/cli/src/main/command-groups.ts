import { type CommandEntry, formatCommandRows } from '@tserf/command/experimental';

/**
 * The headings of `tserf --help` in display order, each with this package's commands that belong
 * under it. Commands from other packages declare their heading in package.json.
 */
const ownGroups: Readonly<Record<string, readonly string[]>> = {
  'Set up and run an agent': ['agent', 'config', 'dev', 'init', 'reload', 'setup'],
  'Manage members': ['force-leave', 'join', 'leave', 'maintenance', 'members', 'retire', 'tags'],
  'Monitor the cluster': [
    'dashboard',
    'info',
    'monitor',
    'reachability',
    'rtt',
    'status',
    'timeline',
  ],
  'Deploy and operate apps': ['unit'],
  'Send events and queries': ['event', 'handlers', 'query'],
  'Manage keys and access': ['keygen', 'keys', 'operators', 'relay', 'token'],
  'Create and simulate clusters': ['simulate'],
  Utilities: ['completion', 'plugin', 'version'],
};

const defaultGroup = 'Other commands';

interface CommandGroup {
  readonly heading: string;
  readonly commands: readonly CommandEntry[];
}

/**
 * Groups commands by task: first the built-in groups, then those that packages introduce, then
 * commands without a group.
 */
export function groupCommands(commands: readonly CommandEntry[]): readonly CommandGroup[] {
  const declared = commands.map(headingOf).filter((heading) => heading !== defaultGroup);
  const headings = new Set([...Object.keys(ownGroups), ...declared.sort(), defaultGroup]);
  return [...headings]
    .map((heading) => ({
      heading,
      commands: commands.filter((entry) => headingOf(entry) === heading),
    }))
    .filter((group) => group.commands.length > 0);
}

/** Formats the command list for `tserf --help`. Every group ends with an empty line. */
export function formatCommandGroups(commands: readonly CommandEntry[]): string {
  const width = Math.max(...commands.map(({ name }) => name.length));
  return groupCommands(commands)
    .map((group) => `${group.heading}:\n${formatCommandRows(group.commands, width)}\n`)
    .join('');
}

function headingOf({ name, group }: CommandEntry): string {
  const [own] = Object.entries(ownGroups).find(([, names]) => names.includes(name)) ?? [];
  return own ?? group ?? defaultGroup;
}
