import { AutoScalingClient } from '@aws-sdk/client-auto-scaling';
import { DescribeRegionsCommand, EC2Client } from '@aws-sdk/client-ec2';
import { ServiceQuotasClient } from '@aws-sdk/client-service-quotas';
import { STSClient } from '@aws-sdk/client-sts';
import { OperationError } from '@tserf/core/internal';
import { toOperationError } from './aws-error.js';
import { version } from './version.js';

interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface AwsOptions {
  /** For example, `eu-central-1`. Defaults to the region from the environment or the profile. */
  readonly region?: string | undefined;
  /** Name of a profile in the AWS configuration files. */
  readonly profile?: string | undefined;
  /** Overrides the URL of all AWS services, for example to use an emulator. */
  readonly endpoint?: string | undefined;
  /**
   * Defaults to the SDK's provider chain: environment, configuration files, SSO or instance role.
   */
  readonly credentials?: AwsCredentials | undefined;
  /** Maximum number of attempts for a throttled or failed request. Defaults to 5. */
  readonly maxAttempts?: number | undefined;
  /** Socket inactivity timeout. Defaults to 30 seconds. */
  readonly timeoutMs?: number | undefined;
}

/** A set of AWS SDK clients. Failed requests reject with `OperationError`. */
export interface Aws {
  readonly ec2: EC2Client;
  readonly autoScaling: AutoScalingClient;
  readonly quotas: ServiceQuotasClient;
  readonly sts: STSClient;
  /** Resolves to the clients' region. Rejects with `OperationError` if none is configured. */
  region(): Promise<string>;
}

/**
 * Connecting normally takes under a second. The timeout is short so that a firewall that drops
 * packets is detected quickly, even with retries.
 */
const connectTimeoutMs = 5_000;

/**
 * Creates the AWS clients that the functions of this package take as their first argument. Doesn't
 * send any requests.
 *
 * @throws {OperationError} With code `INVALID` if `endpoint` isn't an HTTP or HTTPS URL.
 * @example
 * ```ts
 * import { connectAws, listInstances } from '@tserf/aws-tools';
 *
 * const aws = connectAws({ region: 'eu-central-1' });
 * for (const instance of await listInstances(aws, { cluster: 'lab' })) {
 *   console.log(instance.name, instance.privateAddress);
 * }
 * ```
 */
export function connectAws({
  region,
  profile,
  endpoint,
  credentials,
  maxAttempts = 5,
  timeoutMs = 30_000,
}: AwsOptions = {}): Aws {
  // The SDK would parse `localhost:5555` as a URL without a host.
  if (endpoint !== undefined && !/^https?:\/\/[^/]/.test(endpoint)) {
    const remedy = 'use a URL such as http://127.0.0.1:5555';
    throw new OperationError('INVALID', `invalid endpoint "${endpoint}"`, { remedy });
  }
  const options = {
    maxAttempts,
    // Set explicit timeouts, because the SDK waits forever by default.
    requestHandler: { connectionTimeout: connectTimeoutMs, socketTimeout: timeoutMs },
    customUserAgent: [['tserf', version]] as [string, string][],
    ...(region === undefined ? {} : { region }),
    ...(profile === undefined ? {} : { profile }),
    ...(endpoint === undefined ? {} : { endpoint }),
    ...(credentials === undefined ? {} : { credentials }),
  };
  const clients = {
    ec2: new EC2Client(options),
    autoScaling: new AutoScalingClient(options),
    quotas: new ServiceQuotasClient(options),
    sts: new STSClient(options),
  };
  for (const client of Object.values(clients)) {
    translateErrors(client.middlewareStack, profile);
    if (client !== clients.quotas) rejectNonAwsResponses(client.middlewareStack);
  }
  return {
    ...clients,
    async region() {
      try {
        return await clients.ec2.config.region();
      } catch (error) {
        throw toOperationError(error);
      }
    },
  };
}

/** The part of a client's middleware stack that all clients share. */
interface Stack {
  add(middleware: Middleware, options: MiddlewareOptions<'initialize', 'high'>): void;
  add(middleware: Middleware, options: MiddlewareOptions<'deserialize', 'low'>): void;
}

type Middleware = <A, R>(next: (args: A) => Promise<R>) => (args: A) => Promise<R>;

interface MiddlewareOptions<Step, Priority> {
  readonly step: Step;
  readonly priority: Priority;
  readonly name: string;
}

/**
 * Adds the outermost middleware, so that errors about missing credentials or regions are converted
 * as well.
 */
function translateErrors(stack: Stack, profile: string | undefined): void {
  stack.add(
    (next) => async (args) => {
      try {
        return await next(args);
      } catch (error) {
        throw toOperationError(error, profile);
      }
    },
    { step: 'initialize', priority: 'high', name: 'translateErrors' },
  );
}

/**
 * Rejects responses that aren't XML. Otherwise, the SDK would parse a page from another server,
 * such as a proxy's login page, as an empty list. 5xx responses are left to the SDK, which retries
 * them. Only for services with an XML API.
 */
function rejectNonAwsResponses(stack: Stack): void {
  stack.add(
    (next) => async (args) => {
      const result = await next(args);
      const { statusCode, headers } = (result as { response: HttpResponse }).response;
      if (statusCode >= 500 || headers['content-type']?.includes('xml')) return result;
      const text = `the response is not from AWS (HTTP status ${statusCode})`;
      const remedy = 'check the endpoint and your proxy settings';
      throw new OperationError('UNREACHABLE', text, { remedy });
    },
    { step: 'deserialize', priority: 'low', name: 'rejectNonAwsResponses' },
  );
}

interface HttpResponse {
  readonly statusCode: number;
  readonly headers: Readonly<Record<string, string>>;
}

/**
 * Returns request options that abort with `signal`. Each request gets a derived signal, because
 * Node.js warns when one signal has many listeners.
 */
export const abortBy = (signal: AbortSignal | undefined) =>
  signal === undefined ? {} : { abortSignal: AbortSignal.any([signal]) };

/**
 * Collects the items from all pages of a paginated response:
 * `allPages(paginateDescribeVpcs({ client: ec2 }, {}, { abortSignal }), (page) => page.Vpcs)`.
 */
export async function allPages<Page, Item>(
  pages: AsyncIterable<Page>,
  itemsOf: (page: Page) => readonly Item[] | undefined,
): Promise<Item[]> {
  const all: Item[] = [];
  for await (const page of pages) all.push(...(itemsOf(page) ?? []));
  return all;
}

/** Splits a list into chunks, because EC2 limits the number of IDs per request. */
export function* chunksOf<Item>(items: readonly Item[], size: number): Generator<Item[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size);
}

/** Lists the regions enabled for the account, sorted by name. Rejects with `OperationError`. */
export async function listRegions(
  { ec2 }: Pick<Aws, 'ec2'>,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  const { Regions = [] } = await ec2.send(new DescribeRegionsCommand({}), abortBy(signal));
  return Regions.map(({ RegionName = '' }) => RegionName).sort();
}
