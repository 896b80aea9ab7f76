import { defineHandler, type HandlerDefinition } from '@tserf/agent';
import { serviceName } from '@tserf/core/internal';
import { z } from 'zod';
import { checkSchema, resultOf, runCheck } from '../shared/checks/check.js';
import { newService } from '../shared/checks/service-state.js';
import { type Service, Watcher } from '../shared/checks/watcher.js';
import { History } from './history.js';
import { machine, measures } from './machine.js';
import { OutsideChecks } from './outside.js';

const options = z.strictObject({
  /** The file system that `disk` reports: any path on it. */
  disk: z.string().default('/'),
  /** The services of this node, by name. */
  checks: z
    .record(z.string(), checkSchema)
    .refine((checks) => Object.keys(checks).every((name) => serviceName.test(name)), {
      error: 'names of services have 1 to 64 letters, digits, dots, dashes and underscores',
    })
    .default({}),
  /** Whether this node runs checks for other members. They can then contact addresses that only this node reaches. */
  help_others: z.boolean().default(true),
});

/** The queries of `tserf top`. The second one comes from agents of Serf, which do not send the first one. */
const machineQueries = ['_serf_tserf_machine', 'machine'];

/** Without a payload, `tserf uptime` asks for the services of this node. With one, another member asks for a check. */
const uptimeQuery = '_serf_tserf_uptime';

/**
 * Watches services, and answers queries about them and about this machine: `uptime`, `load`, `memory`, `disk` and `versions`, as text, or as
 * JSON when the payload is `json`.
 */
const handler: HandlerDefinition<typeof options> = defineHandler({
  name: 'uptime',
  options,
  on: [...Object.keys(measures), ...machineQueries, uptimeQuery].map(
    (name) => `query:${name}` as const,
  ),
  async setup(context) {
    const history = new History(context);
    if (Object.keys(context.options.checks).length > 0) await history.restore();
    const outside = new OutsideChecks(context, uptimeQuery);
    const watcher = new Watcher(context, (name, { problem }, everyMs) => {
      const state = watcher.states.get(name);
      if (state !== undefined) history.add(name, state, problem === undefined, everyMs);
      measure(name);
    });

    /** For the metrics. A service that is no longer watched has none. */
    function measure(service: string): void {
      const summary = history.summary(service);
      for (const period of ['day', 'week', 'month'] as const)
        context.gauge('service_availability', summary?.[period], { service, period });
    }

    for (const [name, { isDown, reason }] of history.services)
      watcher.states.set(name, { ...newService, isDown, reason });

    function configure({ checks }: z.output<typeof options>): void {
      const services = Object.entries(checks).map(([name, check]): [string, Service] => {
        const run = (signal: AbortSignal) =>
          check.from === undefined
            ? resultOf(runCheck(check, { signal }))
            : outside.check(check, signal);
        return [name, { ...check, check: run }];
      });
      watcher.watch(new Map(services));
      for (const name of history.services.keys()) {
        if (Object.hasOwn(checks, name)) continue;
        history.services.delete(name);
        measure(name);
      }
    }
    configure(context.options);

    const services = () =>
      Object.keys(context.options.checks).map((name) => {
        const { isDown, isFlapping, reason } = watcher.states.get(name) ?? newService;
        const summary = history.summary(name);
        const state = summary === undefined ? 'unknown' : isDown ? 'down' : 'up';
        return { name, state, isFlapping, reason, ...summary, lastHour: history.lastHour(name) };
      });

    return {
      reconfigure: ({ options }) => configure(options),
      async onQuery(query) {
        const { disk, help_others } = context.options;
        if (query.name === uptimeQuery) {
          if (query.text === '') return JSON.stringify({ services: services() });
          if (help_others) outside.answer(query);
          return undefined;
        }
        if (machineQueries.includes(query.name)) return JSON.stringify(await machine(disk));
        if (!Object.hasOwn(measures, query.name)) return undefined;
        const figures = await measures[query.name]?.(disk);
        return query.text.trim() === 'json' ? JSON.stringify(figures?.json) : figures?.text;
      },
      async stop() {
        watcher.stop();
        await history.save();
      },
    };
  },
});
export default handler;
