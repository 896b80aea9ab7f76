import { AutoScalingClient } from '@aws-sdk/client-auto-scaling';
import { DescribeRegionsCommand, EC2Client } from '@aws-sdk/client-ec2';
import { ServiceQuotasClient } from '@aws-sdk/client-service-quotas';
import { STSClient } from '@aws-sdk/client-sts';
import { OperationError, readMetadata } from '@tserf/core/internal';
import {
  type AwsCredentials,
  type CredentialSource,
  chooseSource,
} from '../config/credential-source.js';
import { endpointOf, readSetup, regionOf, type Setup } from '../config/setup.js';
import { toOperationError } from './aws-error.js';
import { credentialProvider } from './credentials.js';
import { version } from './version.js';

/** Whatever is left out is the same as for the AWS CLI. */
export interface AwsOptions {
  /** For example, `eu-central-1`. */
  readonly region?: string | undefined;
  /**
   * Name of a profile in the AWS configuration files. Unlike `AWS_PROFILE`, it takes precedence over
   * keys in the environment.
   */
  readonly profile?: string | undefined;
  /** Overrides the URL of the clients' services, for example to use an emulator. */
  readonly endpoint?: string | undefined;
  readonly credentials?: AwsCredentials | undefined;
  /**
   * Gets the code for a role with `mfa_serial`. It is called once for all clients and regions, and
   * again only if the role's session expires. After a wrong code, connect again.
   */
  readonly askMfaCode?: ((device: string) => Promise<string>) | undefined;
  /** Stops a `credential_process`. Each function has a signal of its own for its requests. */
  readonly signal?: AbortSignal | undefined;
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
  /** Where the credentials come from, such as `the profile "work"`. */
  readonly credentialsOrigin: string;
  /** Creates clients for another region, which share the credentials. */
  inRegion(region: string): Aws;
}

/**
 * Connecting normally takes under a second. The timeout is short so that a firewall that drops
 * packets is detected quickly, even with retries.
 */
const connectTimeoutMs = 5_000;

/**
 * Creates the AWS clients that the functions of this package take as their first argument. They use
 * the credentials, region and endpoints that the AWS CLI would. Doesn't send any requests.
 *
 * @throws {OperationError} With code `INVALID` if the AWS configuration is invalid, the profile
 *   doesn't exist, or an endpoint isn't an HTTP or HTTPS URL.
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
export function connectAws(options: AwsOptions = {}): Aws {
  const { profile, endpoint, maxAttempts = 5, timeoutMs = 30_000 } = options;
  const setup = readSetup(profile, process.env);
  const source: CredentialSource =
    options.credentials === undefined
      ? chooseSource(setup)
      : { type: 'keys', origin: 'the given options', keys: options.credentials };
  const clientConfig = (service: string, given?: string) => {
    const url = given ?? endpointOf(setup, service);
    return {
      maxAttempts,
      // Set explicit timeouts, because the SDK waits forever by default.
      requestHandler: { connectionTimeout: connectTimeoutMs, socketTimeout: timeoutMs },
      customUserAgent: [['tserf', version]] as [string, string][],
      // The SDK takes settings such as `use_fips_endpoint` from it.
      profile: setup.profile.name,
      ignoreConfiguredEndpointUrls: true,
      ...(url !== undefined && { endpoint: checkEndpoint(url) }),
    };
  };
  let found: Promise<string> | undefined;
  const ownRegion = () => {
    found ??= findRegion(options.region, setup);
    return found;
  };
  const credentials = credentialProvider(source, {
    setup,
    askMfaCode: options.askMfaCode,
    signal: options.signal,
    region: ownRegion,
    clientConfig,
  });

  const connect = (region: () => Promise<string>): Aws => {
    const configOf = (service: string) => ({
      ...clientConfig(service, endpoint),
      region,
      credentials,
    });
    const clients = {
      ec2: new EC2Client(configOf('ec2')),
      autoScaling: new AutoScalingClient(configOf('auto_scaling')),
      quotas: new ServiceQuotasClient(configOf('service_quotas')),
      sts: new STSClient(configOf('sts')),
    };
    for (const client of Object.values(clients)) {
      translateErrors(client.middlewareStack, source.origin);
      if (client !== clients.quotas) rejectNonAwsResponses(client.middlewareStack);
    }
    return {
      ...clients,
      region,
      credentialsOrigin: source.origin,
      inRegion: (other) => connect(() => findRegion(other, setup)),
    };
  };
  return connect(ownRegion);
}

/** The SDK would parse `localhost:5555` as a URL without a host. */
function checkEndpoint(url: string): string {
  if (/^https?:\/\/[^/]/.test(url)) return url;
  const remedy = 'use a URL such as http://127.0.0.1:5555';
  throw new OperationError('INVALID', `invalid endpoint "${url}"`, { remedy });
}

async function findRegion(given: string | undefined, setup: Setup): Promise<string> {
  const region =
    given ??
    regionOf(setup) ??
    (await readMetadata('placement/region', 1).catch((cause) => {
      const remedy = `pass -region, set AWS_REGION, or add a region to the profile "${setup.profile.name}"`;
      throw new OperationError('INVALID', 'no AWS region is set', { cause, remedy });
    }));
  if (/^[a-z\d][a-z\d-]*$/i.test(region)) return region;
  throw new OperationError('INVALID', `invalid region name "${region}"`, {
    remedy: 'pass -region or set AWS_REGION, with a name such as eu-central-1',
  });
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

/** Adds the outermost middleware, so that the errors of all others are converted. */
function translateErrors(stack: Stack, credentialsOrigin: string): void {
  stack.add(
    (next) => async (args) => {
      try {
        return await next(args);
      } catch (error) {
        throw toOperationError(error, credentialsOrigin);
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
      // EC2 has been seen to omit the type of an error, such as the result of a dry run.
      const mayBeXml = headers['content-type']?.includes('xml') ?? statusCode >= 400;
      if (statusCode >= 500 || mayBeXml) return result;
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
