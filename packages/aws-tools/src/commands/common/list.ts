import type { Command, FlagTable, FlagValues } from '@tserf/command';
import { formatTable, toJson } from '@tserf/command';
import type { CommandText, Value } from '@tserf/command/experimental';
import { type AwsSession, defineAwsCommand } from './client.js';

interface Listing<T extends FlagTable, Item> extends CommandText {
  readonly flags?: T;
  read(session: AwsSession, flags: FlagValues<T>): Promise<readonly Item[]>;
  readonly titles: readonly string[];
  row(item: Item): readonly Value[];
}

/** Defines a command that takes no arguments and lists resources in a region. */
export function defineList<const T extends FlagTable, Item>(listing: Listing<T, Item>): Command {
  const { read, titles, row, ...definition } = listing;
  return defineAwsCommand({
    ...definition,
    async run({ flags }, session) {
      const items = await read(session, flags);
      return { text: formatTable(titles, items.map(row)), json: toJson(items) };
    },
  });
}
