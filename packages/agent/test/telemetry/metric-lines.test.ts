import { Metrics } from '@tserf/core/internal';
import { expect, test } from 'vitest';
import { MetricLines, metricText } from '../../src/telemetry/metric-lines.js';

test('each reader gets the changes since its own last reading', () => {
  const metrics = new Metrics({ time: 'sample', runs: 'counter', size: 'gauge' });
  const often = new MetricLines(({ name }) => name);
  const seldom = new MetricLines(() => 'x');
  metrics.add('time', 4);
  metrics.add('runs');

  expect(often.since(metrics.read())).toEqual(['time:4.000000|ms\n', 'runs:1.000000|c\n']);
  expect(often.since(metrics.read())).toEqual([]);
  metrics.add('time', 1);
  metrics.add('time', 0.25);
  metrics.set('size', 9);

  const added = ['time:1.000000|ms\n', 'time:0.250000|ms\n', 'size:9.000000|g\n'];
  expect(often.since(metrics.read())).toEqual(added);
  expect(seldom.since(metrics.read().slice(0, 1))).toHaveLength(3);
});

test('separators in names are replaced; dots stay', () => {
  const lines = new MetricLines(() => 'invoke.true a:b c.d\n|x');

  expect(lines.since([{ type: 'gauge', name: '', value: 0 }])).toEqual([
    'invoke.true_a_b_c.d__x:0.000000|g\n',
  ]);
});

test('the human-readable format shows totals, and the mean of a sample', () => {
  const metrics = new Metrics({ time: 'sample', runs: 'counter', size: 'gauge' });
  for (const ms of [1, 2, 7]) metrics.add('time', ms, 'x.sh');
  metrics.add('runs', 3);
  metrics.set('size', 1 / 3);

  expect(metrics.read().map(metricText)).toEqual([
    'time.x.sh: 3 values, mean 3.333',
    'runs: 3',
    'size: 0.333',
  ]);
});
