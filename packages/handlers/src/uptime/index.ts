import { checkResultOf, createMutex, pause, runCheck } from '@tserf/agent/experimental';
import { CallError, defineHandler, type HandlerDefinition } from '@tserf/agent/plugin';
import { machine, measures } from './machine.js';
import { optionsSchema } from './options.js';
import { OutsideChecks } from './outside.js';
import { protocol } from './protocol.js';
import { ThresholdMonitor, thresholdsOf } from './thresholds.js';

/**
 * Monitors services, disks and memory, and responds to ordinary queries about this machine.
 * `uptime`, `load`, `memory`, `disk` and `versions` return text, or JSON if the payload is `json`.
 * `machine` returns all of them as JSON, for `tserf top` connected to a Serf agent, which cannot
 * send declared queries.
 *
 * @example
 * ```yaml
 * handlers:
 *   - use: "@tserf/handlers/uptime"
 *     with:
 *       checks:
 *         web: http://127.0.0.1:8080/health
 *       thresholds: { disk: 90%, memory: 95% }
 * ```
 */
const handler: HandlerDefinition<typeof optionsSchema> = defineHandler({
  name: 'uptime',
  options: optionsSchema,
  protocol,
  on: [...Object.keys(measures), 'machine'].map((name) => `query:${name}` as const),
  async setup(context) {
    const { services } = context;
    const outside = new OutsideChecks(context);

    function watchServices(): void {
      const { checks } = context.options;
      if (Object.values(checks).every(({ from }) => from === undefined)) outside.reset();
      for (const { name } of services.list())
        if (!Object.hasOwn(checks, name)) services.remove(name);
      for (const [name, check] of Object.entries(checks)) {
        const { every: everyMs, failures, recoveries } = check;
        const run = (signal: AbortSignal) =>
          check.from === undefined
            ? checkResultOf(runCheck(check, { signal }))
            : outside.check(check, signal);
        // The check enforces its own timeout.
        services.watch(name, run, { everyMs, failures, recoveries, timeoutMs: Infinity });
      }
    }
    watchServices();

    const monitor = new ThresholdMonitor(services);
    const serialize = createMutex();
    const checkThresholds = () =>
      serialize(() =>
        monitor.update(thresholdsOf(context.options.thresholds, context.options.disk)),
      );
    // Measure before `setup` returns and the node joins, so that its warnings don't look resolved
    // after a restart.
    await checkThresholds();
    void context.supervise('checking the thresholds', checkThresholds, {
      wait: (signal) => pause(context.options.thresholds.every, signal),
      waitsFirst: true,
    });

    return {
      async reconfigure() {
        watchServices();
        await checkThresholds();
      },
      queries: {
        machine: () => machine(context.options.disk),
        check(request, { signal }) {
          const { remote_checks: remoteChecks } = context.options;
          if (!remoteChecks)
            throw new CallError('REFUSED', "this node does not have 'remote_checks'");
          return outside.answer(request, remoteChecks === true ? [] : remoteChecks, signal);
        },
      },
      async onQuery(query) {
        const { disk } = context.options;
        if (query.name === 'machine') return JSON.stringify(await machine(disk));
        if (!Object.hasOwn(measures, query.name)) return undefined;
        const figures = await measures[query.name]?.(disk);
        return query.text.trim() === 'json' ? JSON.stringify(figures?.json) : figures?.text;
      },
    };
  },
});
export default handler;
