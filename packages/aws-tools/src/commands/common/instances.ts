import type { CommandContext } from '@tserf/command';
import { type FlagTable, formatTable, pairs, text } from '@tserf/command';
import type { Instance, Selection } from '../../index.js';

/** The flag of commands that work on instances or on a whole cluster. */
export const clusterFlag = {
  cluster: text('NAME', 'All instances of this cluster, instead of single ones.'),
} satisfies FlagTable;

/** The flags of commands that list instances. */
export const filterFlags = {
  cluster: text('NAME', 'Only instances of this cluster.'),
  tag: pairs('KEY=VALUE', 'Only instances with this tag.'),
} satisfies FlagTable;

type SelectionContext = Pick<CommandContext<typeof clusterFlag>, 'args' | 'flags'>;

/** The check of commands whose arguments are instances: these name some, or -cluster does. */
export function checkSelection({ args, flags }: SelectionContext): string | undefined {
  const hasCluster = flags.cluster !== undefined;
  return hasCluster === args.length > 0
    ? 'Expected instances, by ID or name, or -cluster.'
    : undefined;
}

/** Which instances such a command is about. */
export function selectionOf({ args, flags: { cluster } }: SelectionContext): Selection {
  return cluster === undefined ? { instances: args } : { cluster };
}

export function instanceTable(instances: readonly Instance[]): string {
  const titles = ['NAME', 'INSTANCE', 'STATE', 'TYPE', 'ZONE', 'PRIVATE', 'PUBLIC'];
  const rows = instances.map((instance) => {
    const { id, name, state, type, zone, privateAddress, publicAddress } = instance;
    return [name, id, state, type, zone, privateAddress, publicAddress];
  });
  return formatTable(titles, rows);
}
