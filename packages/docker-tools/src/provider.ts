import * as z from 'zod';

const key = z.string('is missing').min(1, 'is empty');

const options = z.strictObject({
  /** `KEY` or `KEY=VALUE`. */
  label: key,
  /** Only addresses in this network. */
  network: key.optional(),
  /** The engine. By default `$DOCKER_HOST`, else the one on this machine. */
  host: key.optional(),
});

/** The join address `provider=docker label=…` of the agent: running containers with a label. */
export default {
  options,
  async resolve({ label, network, host }: z.output<typeof options>): Promise<string[]> {
    // Loaded here, because a check of the options does not need Docker's client.
    const { connectEngine, engineIn } = await import('./engine/engine.js');
    const engine = await connectEngine({ ...engineIn(process.env), ...(host && { host }) });
    const filters = { label: [label], status: ['running'] };
    const containers = await engine.listContainers({ filters });
    return containers
      .flatMap(({ NetworkSettings }) => Object.entries(NetworkSettings.Networks))
      .filter(([name]) => network === undefined || name === network)
      .map(([, { IPAddress }]) => IPAddress)
      .filter((address) => address !== '');
  },
};
