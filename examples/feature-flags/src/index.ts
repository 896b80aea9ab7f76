import { serviceNamePattern } from '@tserf/agent/experimental';
import { TserfError, z } from '@tserf/agent/plugin';
import { defineRolloutPlugin, healthOf, serviceShape } from '@tserf/rollout';
import { flagName, kind, protocol } from './protocol.ts';
import { FlagStore } from './store.ts';

const options = z.strictObject({
  /** The directory from which apps read the flags. */
  dir: z.string().min(1),
  /** The app that reads the flags. It is never deployed while a flag is being rolled out. */
  service: z.string().regex(serviceNamePattern),
  // Options such as `health` and `healthy_for`, which verify that the app survives a change.
  ...serviceShape,
});

export default defineRolloutPlugin({
  kind,
  protocol,
  options,
  setup(context) {
    const store = () => new FlagStore(context.options.dir);

    // While this fails, the node has the tag `down=flag-store`, and the dashboard and `tserf
    // uptime` show why.
    context.services.watch('flag-store', () => store().verify(), { everyMs: 1_000 });

    async function set(flag: string, percent: number | undefined): Promise<void> {
      await store().write(flag, percent);
      context.gauge('flag_percent', percent, { flag });
    }

    return {
      resource(name) {
        if (!flagName.safeParse(name).success)
          throw new TserfError('INVALID', `'${name}' is not a valid name for a flag`);
        return {
          activate: (spec) => set(name, spec.content.percent),
          restore: (spec) => set(name, spec?.content.percent),
          service: context.options.service,
          health: healthOf(context.options),
          drainMs: context.options.drain,
          async difference({ content }) {
            const percent = await store()
              .read(name)
              .catch(() => undefined);
            if (percent === undefined) return 'its file is missing or invalid';
            return percent === content.percent ? undefined : `set to ${percent}% outside a rollout`;
          },
        };
      },

      queries: {
        // The agent has verified the signature and written the audit log before this runs.
        async kill({ flag }, { signer }) {
          const previousPercent = await store().read(flag);
          if (previousPercent === undefined) throw new Error(`this node has no flag '${flag}'`);
          await set(flag, 0);
          context.count('killed');
          context.timeline({ title: `Killed the flag ${flag}`, by: signer });
          return { previousPercent };
        },
      },
    };
  },
});
