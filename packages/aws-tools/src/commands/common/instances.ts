import type { CommandContext } from '@tserf/command';
import { type FlagTable, formatTable, pairs, text } from '@tserf/command';
import type { Selection } from '../../instances/find.js';
import type { Instance } from '../../instances/instance.js';

/** A flag for commands that operate on either individual instances or a whole cluster. */
export const clusterFlag = {
  cluster: text('NAME', 'Select all instances in this cluster.'),
} satisfies FlagTable;

/** Flags for commands that list instances. */
export const filterFlags = {
  cluster: text('NAME', 'Only list instances in this cluster.'),
  tag: pairs('KEY=VALUE', 'Only list instances with this tag.'),
} satisfies FlagTable;

type SelectionContext = Pick<CommandContext<typeof clusterFlag>, 'args' | 'flags'>;

/** Checks that either instance arguments or -cluster is given, but not both. */
export function checkSelection({ args, flags }: SelectionContext): string | undefined {
  const hasCluster = flags.cluster !== undefined;
  return hasCluster === args.length > 0
    ? 'Expected either instance IDs or names, or -cluster.'
    : undefined;
}

/** Returns the instances selected by the arguments or by -cluster. */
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
