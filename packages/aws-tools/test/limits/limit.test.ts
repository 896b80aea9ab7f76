import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { percentUsed } from '../../src/limits/limit.js';
import { isOnDemandStandard, largestShare, sumTebibytes } from '../../src/limits/usage.js';
import { countRules } from '../../src/sg/group.js';
import { group, withPeer } from '../sg/groups.js';

test('reports 100% only when the quota is exhausted', async () => {
  await fc.assert(
    fc.property(fc.nat(10_000), fc.nat(10_000), (value, used) => {
      const percent = percentUsed({ value, used }) ?? Number.NaN;

      expect(percent >= 100).toBe(used >= value && (used > 0 || value > 0));
    }),
  );
  expect(percentUsed({ value: undefined, used: 3 })).toBeUndefined();
  expect(percentUsed({ value: 3, used: undefined })).toBeUndefined();
});

test('reports the VPC with the highest usage', () => {
  expect(largestShare(['a', 'b', 'a'])).toBe(2);
  expect(largestShare([])).toBe(0);
});

test('counts rules per direction and IP version, and group references for both versions', () => {
  const rules = [
    'tcp 1 from 10.0.0.0/8',
    'tcp 2 from ::/0',
    'tcp 3 from self',
    'tcp 4 to 0.0.0.0/0',
  ];

  expect(countRules(group('sg-a', rules).rules)).toBe(2);
  const list = withPeer(group('sg-a', rules), { type: 'prefix-list', id: 'pl-1', size: 20 });
  expect(countRules(list.rules)).toBe(60);
});

test.each([
  ['t3.micro', true],
  ['im4gn.large', true],
  ['m7i.large', true],
  ['mac2.metal', false],
  ['inf1.xlarge', false],
  ['trn1.2xlarge', false],
  ['g5.xlarge', false],
  ['hpc7a.96xlarge', false],
])('%s shares the quota of standard instances: %s', (type, isStandard) => {
  expect(isOnDemandStandard({ type, isSpot: false })).toBe(isStandard);
  expect(isOnDemandStandard({ type, isSpot: true })).toBe(false);
});

test('sums storage in TiB by volume type', () => {
  const volumes = [
    { VolumeType: 'gp3', Size: 512 },
    { VolumeType: 'gp3', Size: 1_024 },
    { VolumeType: 'gp2', Size: 8 },
  ] as const;

  expect(sumTebibytes(volumes, 'gp3')).toBe(1.5);
});
