/**
 * The metrics from protocol/agent §13.2 that the agent measures, without the service prefix. Core's
 * tests cover the engine's metrics. `<command>` stands for a handler's command.
 */
export const serfMetrics = {
  g: [
    'runtime.num_goroutines',
    'runtime.alloc_bytes',
    'runtime.sys_bytes',
    'runtime.malloc_count',
    'runtime.free_count',
    'runtime.heap_objects',
    'runtime.total_gc_pause_ns',
    'runtime.total_gc_runs',
  ],
  c: ['agent.ipc.accept', 'agent.ipc.command'],
  ms: ['agent.invoke.<command>', 'runtime.gc_pause_ns'],
} as const;

/** Metrics that only the Go runtime provides. */
export const unknownToNode: readonly string[] = [
  'runtime.malloc_count',
  'runtime.free_count',
  'runtime.heap_objects',
];
