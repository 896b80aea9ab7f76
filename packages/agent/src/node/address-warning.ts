import type { OwnAddressNotice } from '@tserf/core/internal';

/** The warning about this node's address, or undefined if the machine has that address. */
export function addressWarning({ host, isGone, canMove }: OwnAddressNotice): string | undefined {
  if (!isGone) return undefined;
  const remedy = canMove
    ? 'it rejoins as soon as the machine has a private address on that network or the default route'
    : "restore the address, or restart the agent after checking 'bind', 'advertise' and 'interface'";
  return `its address ${host} is gone from the machine, so other nodes can't reach it (${remedy})`;
}
