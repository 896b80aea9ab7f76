// The real systemd units are tested in test/apps/systemd.

import { afterEach, expect, test, vi } from 'vitest';
import type { InstallStep, RuntimeContext } from '../../src/deploy/app/runtime.js';
import type { Settings } from '../../src/deploy/app/settings.js';
import { Dependencies } from '../../src/deploy/supervised/dependencies.js';
import { AppProcesses } from '../../src/deploy/supervised/processes.js';
import { ReleaseJobs } from '../../src/deploy/supervised/release-jobs.js';
import { SystemdRuntime } from '../../src/deploy/supervised/systemd-runtime.js';
import { AppUnits } from '../../src/deploy/supervised/units.js';

afterEach(() => vi.restoreAllMocks());

test.each(['install', 'repair'] as const)(
  'a failed %s reports its own error, and logs that of its cleanup',
  async (action) => {
    vi.spyOn(AppProcesses.prototype, 'current').mockResolvedValue(undefined);
    vi.spyOn(AppUnits.prototype, 'hasRelease').mockResolvedValue(false);
    vi.spyOn(AppUnits.prototype, 'hasWritable').mockResolvedValue(false);
    vi.spyOn(Dependencies.prototype, 'usedBy').mockResolvedValue([]);
    vi.spyOn(ReleaseJobs.prototype, 'replace').mockImplementation((build) => build());
    vi.spyOn(ReleaseJobs.prototype, 'unpack').mockRejectedValue(new Error('bad archive'));
    vi.spyOn(AppUnits.prototype, 'isDiskNearlyFull').mockRejectedValue(new Error('I/O error'));
    vi.spyOn(Dependencies.prototype, 'detach').mockRejectedValue(new Error('I/O error'));
    const warn = vi.fn();
    const context = { name: 'shop', log: { warn }, options: {}, optionsOf: () => ({}) };
    const runtime = new SystemdRuntime(context as unknown as RuntimeContext, { good: [] });

    const building = runtime[action]({ version: '2' } as Settings, {} as InstallStep, 'damage');

    await expect(building).rejects.toThrow('bad archive');
    expect(warn.mock.calls).toEqual([
      ['shop 2: cannot clean up after the failed build: I/O error'],
    ]);
  },
);
