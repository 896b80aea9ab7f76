import { readMetadata } from '@tserf/core/internal';
import * as z from 'zod';
import type { Instance } from './instances/instance.js';

const word = z.string('is missing').min(1, 'is empty');
const notSupported = z.never('is for service=ecs, which is not supported').optional();

/** The addresses of an instance by the value of `addr_type`. */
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

/** The region of this instance; `undefined` elsewhere. */
async function ownRegion(): Promise<string | undefined> {
  regionOfThisInstance ??= await readMetadata('placement/region', 1).catch(() => undefined);
  return regionOfThisInstance;
}

/** The join address `provider=aws tag_key=… tag_value=…` of the agent: running instances with a tag. */
export default {
  options,
  async resolve(given: z.output<typeof options>, signal: AbortSignal): Promise<readonly string[]> {
    // On Node.js 20, the AWS SDK would announce that its next versions need a newer one.
    process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
    // Loaded here, because a check of the options does not need the AWS SDK.
    const [{ connectAws }, { listInstances }] = await Promise.all([
      import('./api/client.js'),
      import('./instances/find.js'),
    ]);
    const { AWS_REGION, AWS_DEFAULT_REGION } = process.env;
    const region = given.region ?? (await ownRegion()) ?? (AWS_REGION || AWS_DEFAULT_REGION);
    const { access_key_id: accessKeyId, secret_access_key: secretAccessKey } = given;
    const aws = connectAws({
      region: region || undefined,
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
      // An agent asks every 30 seconds: connections must not add up.
      aws.ec2.destroy();
    }
  },
};
