import { readMetadata } from '@tserf/core/internal';
import * as z from 'zod';
import type { Instance } from './instances/instance.js';

const word = z.string('is missing').min(1, 'is empty');
const notSupported = z.never('is for service=ecs, which is not supported').optional();

/** Selects an instance's address for each value of `addr_type`. */
const addresses = {
  private_v4: ({ privateAddress }: Instance) => privateAddress,
  public_v4: ({ publicAddress }: Instance) => publicAddress,
  public_v6: ({ ipv6Address }: Instance) => ipv6Address,
};

const options = z
  .strictObject({
    tag_key: word,
    tag_value: z.string('is missing'),
    region: word.optional(),
    addr_type: z
      .enum(
        Object.keys(addresses) as (keyof typeof addresses)[],
        `must be one of ${Object.keys(addresses).join(', ')}`,
      )
      .default('private_v4'),
    access_key_id: word.optional(),
    secret_access_key: word.optional(),
    session_token: word.optional(),
    endpoint: z.url('must be a URL').optional(),
    service: z.literal('ec2', 'must be ec2; others are not supported').optional(),
    ecs_cluster: notSupported,
    ecs_family: notSupported,
  })
  .refine(({ access_key_id, secret_access_key }) => !access_key_id === !secret_access_key, {
    path: ['access_key_id'],
    message: 'must be given together with secret_access_key',
  });

let regionOfThisInstance: string | undefined;

/** Returns this instance's region, or `undefined` when not running on EC2. */
async function ownRegion(): Promise<string | undefined> {
  regionOfThisInstance ??= await readMetadata('placement/region', 1).catch(() => undefined);
  return regionOfThisInstance;
}

/**
 * The discovery provider for join addresses of the form `provider=aws tag_key=… tag_value=…`.
 * Resolves to the addresses of the running instances with that tag.
 */
export default {
  options,
  async resolve(given: z.output<typeof options>, signal: AbortSignal): Promise<readonly string[]> {
    // Imported lazily, because validating the options doesn't need the AWS SDK.
    const [{ connectAws }, { listInstances }] = await Promise.all([
      import('./api/client.js'),
      import('./instances/find.js'),
    ]);
    const region = given.region ?? (await ownRegion());
    const { access_key_id: accessKeyId, secret_access_key: secretAccessKey } = given;
    const aws = connectAws({
      region,
      endpoint: given.endpoint,
      ...(accessKeyId &&
        secretAccessKey && {
          credentials: {
            accessKeyId,
            secretAccessKey,
            ...(given.session_token && { sessionToken: given.session_token }),
          },
        }),
    });
    const tags = new Map([[given.tag_key, given.tag_value]]);
    try {
      const instances = await listInstances(aws, { tags, states: ['running'] }, signal);
      return instances.map(addresses[given.addr_type]).filter((address) => address !== undefined);
    } finally {
      // The agent calls this every 30 seconds, so don't leak connections.
      aws.ec2.destroy();
    }
  },
};
