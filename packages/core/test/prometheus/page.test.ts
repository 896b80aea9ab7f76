import { expect, test } from 'vitest';
import { MetricsPage } from '../../src/prometheus/page.js';

test('each set of labels is one series, in which counts add up and the last gauge holds', () => {
  const page = new MetricsPage({ runs_total: { labels: ['name'], help: 'Runs.' } });

  page.add('runs_total', 1, { name: 'a' });
  page.gauge('size', 'Size.', 1, { a: '1', b: '2' });
  page.add('runs_total', 2, { name: 'a' });
  page.gauge('size', 'Size.', Number.POSITIVE_INFINITY, { b: '2', a: '1' });

  expect(page.text()).toBe(`# HELP tserf_runs_total Runs.
# TYPE tserf_runs_total counter
tserf_runs_total{name="a"} 3

# HELP tserf_size Size.
# TYPE tserf_size gauge
tserf_size{a="1",b="2"} +Inf

`);
});
