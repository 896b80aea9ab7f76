import { expect, test } from 'vitest';
import { usedBytesInVmStat } from '../../src/system/memory.js';

const vmStat = `Mach Virtual Memory Statistics: (page size of 16384 bytes)
Pages free:                                4000.
Pages active:                            400000.
Pages inactive:                          390000.
Pages speculative:                        10000.
Pages throttled:                              0.
Pages wired down:                        120000.
Pages purgeable:                          20000.
"Translation faults":                 987654321.
Pages purged:                            123456.
File-backed pages:                       500000.
Anonymous pages:                         300000.
Pages stored in compressor:              250000.
Pages occupied by compressor:             90000.
`;

test('on macOS, the file cache and purgeable pages do not count as used memory', () => {
  expect(usedBytesInVmStat(vmStat)).toBe((280_000 + 120_000 + 90_000) * 16_384);
});

test('vm_stat output that lacks a value is an error, not a wrong number', () => {
  expect(() => usedBytesInVmStat(vmStat.replace('wired down', 'pinned'))).toThrow(
    "vm_stat did not print 'Pages wired down'",
  );
});
