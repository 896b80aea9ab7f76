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
  /** Such as `eu-central-1`. By default that of the environment or the profile. */
  readonly region?: string | undefined;
  /** A profile of the AWS configuration files. */
  readonly profile?: string | undefined;
  /** Another address of all AWS services, such as that of an emulator. */
  readonly endpoint?: string | undefined;
  /** By default those of the environment, a configuration file, SSO, or the role of the instance. */
  readonly credentials?: AwsCredentials | undefined;
  /** How often to send a request that AWS throttles or that fails. By default 5 times. */
  readonly maxAttempts?: number | undefined;
  /** How long AWS may send nothing. By default 30 seconds. */
  readonly timeoutMs?: number | undefined;
}

/** Clients of the AWS SDK. All their requests reject with `OperationError`. */
export interface Aws {
  readonly ec2: EC2Client;
  readonly autoScaling: AutoScalingClient;
  readonly quotas: ServiceQuotasClient;
  readonly sts: STSClient;
  /** The region of all clients. Rejects with `OperationError` if none is set. */
  region(): Promise<string>;
}

/** Connections take less than a second. A firewall that drops them should be noticed soon, despite all attempts. */
const connectedWithinMs = 5_000;

/**
 * Makes the clients that all functions of this package take. Sends nothing yet. Throws `OperationError` for an invalid endpoint.
 */
export function connectAws({
  region,
  profile,
  endpoint,
  credentials,
  maxAttempts = 5,
  timeoutMs = 30_000,
}: AwsOptions = {}): Aws {
  // The SDK would take `localhost:5555` for a URL without a host.
  if (endpoint !== undefined && !/^https?:\/\/[^/]/.test(endpoint)) {
    const remedy = 'write a URL, such as http://127.0.0.1:5555';
    throw new OperationError('INVALID', `invalid endpoint "${endpoint}"`, { remedy });
  }
  const options = {
    maxAttempts,
    // By default, the SDK waits forever.
    requestHandler: { connectionTimeout: connectedWithinMs, socketTimeout: timeoutMs },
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
    if (client !== clients.quotas) refuseOtherServers(client.middlewareStack);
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
  add(middleware: Middleware, options: Place<'initialize', 'high'>): void;
  add(middleware: Middleware, options: Place<'deserialize', 'low'>): void;
}

type Middleware = <A, R>(next: (args: A) => Promise<R>) => (args: A) => Promise<R>;

interface Place<Step, Priority> {
  readonly step: Step;
  readonly priority: Priority;
  readonly name: string;
}

/** Stands before all steps of a request, so that it also sees missing credentials and regions. */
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
 * For the services that speak XML: the SDK would read the page of another server, such as a proxy that wants a login, as an empty
 * list. Errors of servers are left to the SDK, which repeats the request.
 */
function refuseOtherServers(stack: Stack): void {
  stack.add(
    (next) => async (args) => {
      const result = await next(args);
      const { statusCode, headers } = (result as { response: HttpResponse }).response;
      if (statusCode >= 500 || headers['content-type']?.includes('xml')) return result;
      const text = `the answer is not from AWS (HTTP status ${statusCode})`;
      const remedy = 'check the endpoint, and whether a proxy stands between';
      throw new OperationError('UNREACHABLE', text, { remedy });
    },
    { step: 'deserialize', priority: 'low', name: 'refuseOtherServers' },
  );
}

interface HttpResponse {
  readonly statusCode: number;
  readonly headers: Readonly<Record<string, string>>;
}

/** The options of a request that `signal` can abort. Node.js warns of signals with many listeners, so each gets its own. */
export const abortBy = (signal: AbortSignal | undefined) =>
  signal === undefined ? {} : { abortSignal: AbortSignal.any([signal]) };

/**
 * Collects what is on all pages of an answer:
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

/** Cuts a list into pieces: EC2 limits how many IDs a request may have. */
export function* piecesOf<Item>(items: readonly Item[], size: number): Generator<Item[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size);
}

/** The regions that the account can use, sorted. Rejects with `OperationError`. */
export async function listRegions(
  { ec2 }: Pick<Aws, 'ec2'>,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  const { Regions = [] } = await ec2.send(new DescribeRegionsCommand({}), abortBy(signal));
  return Regions.map(({ RegionName = '' }) => RegionName).sort();
}
