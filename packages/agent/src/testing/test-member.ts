import type { SerfMember } from '@tserf/core';

/** Creates a member for tests, with plausible defaults for any omitted fields. */
export function testMember(fields: Pick<SerfMember, 'name'> & Partial<SerfMember>): SerfMember {
  return {
    tags: {},
    status: 'alive',
    address: '10.0.0.1',
    port: 7946,
    versions: {
      protocolMin: 1,
      protocolMax: 5,
      protocolCurrent: 2,
      delegateMin: 2,
      delegateMax: 5,
      delegateCurrent: 5,
    },
    ...fields,
  };
}
