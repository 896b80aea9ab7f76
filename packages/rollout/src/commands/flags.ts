import { type FlagTable, integer, signerFlags, text, toFlag } from '@tserf/command';

export const batchFlag = {
  batch: text('N', 'How many nodes change at the same time: a number, or a percentage.', '25%'),
} satisfies FlagTable;

/** The flags of every command that rolls out a version. */
export const updateFlags = {
  ...toFlag,
  canary: integer('N', 'How many nodes go first. If one of them fails, no other node changes.', 1),
  ...batchFlag,
  'max-failures': integer('N', 'With more failed nodes, all changed nodes roll back.', 0),
  ...signerFlags,
} satisfies FlagTable;
