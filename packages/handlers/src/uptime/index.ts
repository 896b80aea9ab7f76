import {
  checkSchema,
  defineHandler,
  type HandlerDefinition,
  parseNetwork,
  resultOf,
  runCheck,
  type Service,
  Services,
  serviceName,
  servicesQuery,
  z,
} from '@tserf/agent/plugin';
import { machine, measures } from './machine.js';
import { OutsideChecks } from './outside.js';

const network = z.string().refine((text) => {
  try {
    return Boolean(parseNetwork(text));
  } catch {
    return false;
  }
}, 'must be a network, such as 10.0.0.0/8');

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
  /** Whether this node runs checks for other members: of public addresses, and of the networks in a list. */
  help_others: z.union([z.boolean(), z.array(network)]).default(true),
});

/** The queries of `tserf top`. The second one comes from agents of Serf, which do not send the first one. */
const machineQueries = ['_serf_tserf_machine', 'machine'];

/**
 * Watches services, and answers queries about them and about this machine: `uptime`, `load`, `memory`, `disk` and `versions`, as text, or as
 * JSON when the payload is `json`.
 */
const handler: HandlerDefinition<typeof options> = defineHandler({
  name: 'uptime',
  options,
  on: [...Object.keys(measures), ...machineQueries, servicesQuery].map(
    (name) => `query:${name}` as const,
  ),
  async setup(context) {
    const services = new Services(context);
    if (Object.keys(context.options.checks).length > 0) await services.restore();
    const outside = new OutsideChecks(context);

    function configure({ checks }: z.output<typeof options>): void {
      const watched = Object.entries(checks).map(([name, check]): [string, Service] => {
        const run = (signal: AbortSignal) =>
          check.from === undefined
            ? resultOf(runCheck(check, { signal }))
            : outside.check(check, signal);
        return [name, { ...check, check: run }];
      });
      services.watch(new Map(watched));
    }
    configure(context.options);

    return {
      reconfigure: ({ options }) => configure(options),
      async onQuery(query) {
        const { disk, help_others } = context.options;
        if (query.name === servicesQuery) {
          if (query.text === '') return services.answer();
          if (help_others) outside.answer(query, help_others === true ? [] : help_others);
          return undefined;
        }
        if (machineQueries.includes(query.name)) return JSON.stringify(await machine(disk));
        if (!Object.hasOwn(measures, query.name)) return undefined;
        const figures = await measures[query.name]?.(disk);
        return query.text.trim() === 'json' ? JSON.stringify(figures?.json) : figures?.text;
      },
      stop: () => services.stop(),
    };
  },
});
export default handler;
