import * as z from 'zod';

const key = z.string('is missing').min(1, 'is empty');

const options = z.strictObject({
  /** `KEY` or `KEY=VALUE`. */
  label: key,
  /** Only returns addresses in this network. */
  network: key.optional(),
  /** The engine's URL. Defaults to the engine that `docker` would use. */
  host: key.optional(),
});

/**
 * The discovery provider for join addresses of the form `provider=docker label=…`. Resolves to the
 * addresses of the running containers with that label.
 */
export default {
  options,
  async resolve({ label, network, host }: z.output<typeof options>): Promise<string[]> {
    // Imported lazily, because validating the options doesn't need the Docker client.
    const { connectEngine } = await import('./engine/engine.js');
    const engine = await connectEngine({ host });
    const filters = { label: [label], status: ['running'] };
    const containers = await engine.listContainers({ filters });
    return containers
      .flatMap(({ NetworkSettings }) => Object.entries(NetworkSettings.Networks))
      .filter(([name]) => network === undefined || name === network)
      .map(([, { IPAddress }]) => IPAddress)
      .filter((address) => address !== '');
  },
};
