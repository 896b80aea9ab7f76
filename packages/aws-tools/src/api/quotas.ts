import { DescribeAccountAttributesCommand } from '@aws-sdk/client-ec2';
import {
  paginateListAWSDefaultServiceQuotas,
  paginateListServiceQuotas,
  type ServiceQuota,
} from '@aws-sdk/client-service-quotas';
import type { OperationError } from '@tserf/core/internal';
import { toOperationError } from './aws-error.js';
import { type Aws, abortBy, allPages } from './client.js';

export type QuotaSource = 'applied' | 'default' | 'account';

export interface Quota {
  readonly value: number;
  readonly source: QuotaSource;
}

/** Quotas that EC2 also reports as account attributes, keyed by service. */
const attributeCodes: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  ec2: { 'vpc-max-elastic-ips': 'L-0263D0A3' },
  vpc: { 'vpc-max-security-groups-per-interface': 'L-2AFB9258' },
};

interface QuotaResult {
  readonly found: readonly ServiceQuota[];
  readonly problem?: OperationError;
}

/**
 * Reads the quotas of one service. Applied quotas take precedence over AWS defaults, because they
 * may have been raised. If Service Quotas returns neither, `problem` gives the reason and a few
 * values are taken from the account attributes. Rejects only if `signal` is aborted.
 */
export async function readQuotas(
  { ec2, quotas: client }: Pick<Aws, 'ec2' | 'quotas'>,
  service: string,
  signal?: AbortSignal,
): Promise<{ readonly quotas: ReadonlyMap<string, Quota>; readonly problem?: OperationError }> {
  const query = { ServiceCode: service };
  const options = abortBy(signal);
  const [applied, defaults] = await Promise.all([
    attempt(allPages(paginateListServiceQuotas({ client }, query, options), quotasOf)),
    attempt(allPages(paginateListAWSDefaultServiceQuotas({ client }, query, options), quotasOf)),
  ]);
  const { problem } = applied;
  if (problem === undefined || defaults.problem === undefined) {
    return { quotas: new Map([...toQuotas('default', defaults), ...toQuotas('applied', applied)]) };
  }
  const attributes = ec2.send(new DescribeAccountAttributesCommand({}), options);
  const account = await attempt(
    attributes.then(({ AccountAttributes = [] }) =>
      AccountAttributes.map(({ AttributeName = '', AttributeValues }) => ({
        QuotaCode: attributeCodes[service]?.[AttributeName],
        Value: Number(AttributeValues?.[0]?.AttributeValue),
      })),
    ),
  );
  return { quotas: new Map(toQuotas('account', account)), problem };
}

const quotasOf = ({ Quotas }: { readonly Quotas?: ServiceQuota[] | undefined }) => Quotas;

async function attempt(reading: Promise<readonly ServiceQuota[]>): Promise<QuotaResult> {
  try {
    return { found: await reading };
  } catch (error) {
    const problem = toOperationError(error);
    if (problem.code === 'ABORTED') throw problem;
    return { found: [], problem };
  }
}

function toQuotas(source: QuotaSource, { found }: QuotaResult): (readonly [string, Quota])[] {
  return found.flatMap(({ QuotaCode, Value: value }) =>
    QuotaCode === undefined || value === undefined ? [] : [[QuotaCode, { value, source }] as const],
  );
}
