import { PerformanceObserver } from 'node:perf_hooks';
import type { Metrics, MetricTable } from '@tserf/core/internal';

/**
 * Metrics of the agent's main thread. The engine's are in core's `node-metrics.ts`. To add a
 * counter, add a row and call `agent.telemetry.metrics.add(name)` wherever it should increment.
 *
 * The comment above a row is its description in docs/reference/metrics.md.
 *
 * Use a name without dots so that it appears in statsd, statsite, the SIGUSR1 dump and
 * `tserf info`. Names with dots are Serf's (protocol/agent §13.2), and `tserf info` omits them.
 */
export const agentMetrics = {
  /** RPC connections accepted. */
  'agent.ipc.accept': 'counter',
  /** RPC commands received. */
  'agent.ipc.command': 'counter',
  /** Duration of a handler run, in milliseconds, with the script as a suffix. */
  'agent.invoke': 'sample',
  /** Active resources, such as sockets and timers, that keep the event loop alive. */
  'runtime.num_goroutines': 'gauge',
  /** Heap in use, in bytes. */
  'runtime.alloc_bytes': 'gauge',
  /** Resident memory of the process, in bytes. */
  'runtime.sys_bytes': 'gauge',
  /** Total time spent in garbage collection, in nanoseconds. */
  'runtime.total_gc_pause_ns': 'gauge',
  /** Number of garbage collections. */
  'runtime.total_gc_runs': 'gauge',
  /** Duration of a garbage collection, in nanoseconds. */
  'runtime.gc_pause_ns': 'sample',
} as const satisfies MetricTable;

/**
 * Measures this thread's memory and garbage collection, using the names of Serf's Go runtime
 * metrics. Go's `malloc_count`, `free_count` and `heap_objects` have no equivalent. Returns a
 * function that stops measuring.
 */
export function measureRuntime(metrics: Metrics<typeof agentMetrics>): () => void {
  metrics.observe('runtime.num_goroutines', () => process.getActiveResourcesInfo().length);
  metrics.observe('runtime.alloc_bytes', () => process.memoryUsage().heapUsed);
  metrics.observe('runtime.sys_bytes', () => process.memoryUsage.rss());
  metrics.set('runtime.total_gc_pause_ns', 0);
  metrics.set('runtime.total_gc_runs', 0);
  let pausesNs = 0;
  let runs = 0;
  const observer = new PerformanceObserver((list) => {
    for (const { duration } of list.getEntries()) {
      pausesNs += duration * 1e6;
      runs += 1;
      metrics.add('runtime.gc_pause_ns', duration * 1e6);
    }
    metrics.set('runtime.total_gc_pause_ns', pausesNs);
    metrics.set('runtime.total_gc_runs', runs);
  });
  observer.observe({ entryTypes: ['gc'] });
  return () => observer.disconnect();
}
