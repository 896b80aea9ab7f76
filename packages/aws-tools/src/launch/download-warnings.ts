import {
  DescribeNatGatewaysCommand,
  paginateDescribeRouteTables,
  paginateDescribeSubnets,
  type Route,
  type RouteTable,
} from '@aws-sdk/client-ec2';
import { aclRuleText, type NetworkAcl } from '../acl/acl.js';
import { findDenial } from '../acl/decide.js';
import { listAcls } from '../acl/read-acls.js';
import { toOperationError } from '../api/aws-error.js';
import { type Aws, abortBy, allPages } from '../api/client.js';
import { publicShare } from '../network/addresses.js';
import { containsPorts } from '../network/ports.js';
import { inVpc } from '../network/vpcs.js';
import { findGroup } from '../sg/read-groups.js';
import { findPlacement, type LaunchSettings } from './plan.js';

type Ec2 = Pick<Aws, 'ec2'>;

interface Subnet {
  readonly id: string;
  readonly isPublic: boolean;
}

const https = { first: 443, last: 443 };

/** The ports that Linux uses for outgoing connections. */
const ephemeralPorts = { first: 32_768, last: 60_999 };

/**
 * Returns a warning for each thing that would keep new instances from downloading over HTTPS and
 * IPv4, and for each thing that couldn't be checked. It doesn't follow a route beyond the VPC, or
 * through an appliance.
 *
 * @throws {OperationError} Only if the launch itself would fail to find its subnet.
 */
export async function downloadWarnings(
  aws: Ec2,
  settings: LaunchSettings,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  const { vpc } = await findPlacement(aws, settings, signal);
  const subnets = possibleSubnets(aws, vpc, settings, signal);
  const checks = {
    routes: subnets.then((found) => routeProblems(aws, vpc, found, signal)),
    'network ACLs': subnets.then(async (found) =>
      aclProblems(await listAcls(aws, vpc, signal), found),
    ),
    'security groups': groupProblems(aws, vpc, settings, signal),
  };
  const warnings = Object.entries(checks).map(async ([subject, problems]) => {
    try {
      return (await problems).map(
        (problem) => `the instances may be unable to download Node.js and tserf: ${problem}`,
      );
    } catch (error) {
      const reason = toOperationError(error);
      if (reason.code === 'ABORTED') throw reason;
      return [`cannot check whether the ${subject} allow downloads: ${reason.message}`];
    }
  });
  return (await Promise.all(warnings)).flat();
}

/** Unless a subnet is given, EC2 picks the default subnet of some zone. */
async function possibleSubnets(
  { ec2: client }: Ec2,
  vpc: string,
  { subnet, zone }: LaunchSettings,
  signal: AbortSignal | undefined,
): Promise<readonly Subnet[]> {
  const pages = paginateDescribeSubnets({ client }, inVpc(vpc), abortBy(signal));
  return (await allPages(pages, (page) => page.Subnets))
    .filter(({ SubnetId, DefaultForAz }) => (subnet ? SubnetId === subnet : DefaultForAz))
    .filter(({ AvailabilityZone }) => zone === undefined || AvailabilityZone === zone)
    .map(({ SubnetId: id = '', MapPublicIpOnLaunch: isPublic = false }) => ({ id, isPublic }));
}

async function routeProblems(
  aws: Ec2,
  vpc: string,
  subnets: readonly Subnet[],
  signal: AbortSignal | undefined,
): Promise<readonly string[]> {
  const pages = paginateDescribeRouteTables({ client: aws.ec2 }, inVpc(vpc), abortBy(signal));
  const tables = await allPages(pages, (page) => page.RouteTables);
  const problems = subnets.map(async ({ id, isPublic }) => {
    const { route, problem } = internetRouteOf(tables, id);
    if (route === undefined) return problem;
    if (route.NatGatewayId) return natProblem(aws, tables, route.NatGatewayId, signal);
    if (isPublic || !isInternetGateway(route)) return undefined;
    return 'its route leads to an internet gateway, but it assigns no public IPv4 addresses';
  });
  return bySubnet(subnets, await Promise.all(problems));
}

function internetRouteOf(
  tables: readonly RouteTable[],
  subnet: string,
): { route: Route; problem?: undefined } | { route?: undefined; problem: string } {
  const own = tables.find((table) => table.Associations?.some((a) => a.SubnetId === subnet));
  const table = own ?? tables.find(({ Associations }) => Associations?.some(({ Main }) => Main));
  const name = `${own ? 'its' : "the VPC's main"} route table ${table?.RouteTableId}`;
  // The route for most of the internet is usually 0.0.0.0/0, but two halves would take precedence.
  const routeTo = (network: string) =>
    table?.Routes?.find(({ DestinationCidrBlock }) => DestinationCidrBlock === network);
  const route = routeTo('0.0.0.0/1') ?? routeTo('0.0.0.0/0');
  if (route === undefined) return { problem: `${name} has no route to 0.0.0.0/0` };
  if (route.State !== 'blackhole') return { route };
  return { problem: `the default route of ${name} is a blackhole, because its target is gone` };
}

async function natProblem(
  { ec2 }: Ec2,
  tables: readonly RouteTable[],
  id: string,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  const command = new DescribeNatGatewaysCommand({ NatGatewayIds: [id] });
  const { NatGateways: [gateway] = [] } = await ec2.send(command, abortBy(signal));
  // A regional gateway has no subnet, and AWS manages its routes.
  if (gateway?.SubnetId === undefined) return undefined;
  const { route, problem } = internetRouteOf(tables, gateway.SubnetId);
  const subject = `its NAT gateway ${id} is in ${gateway.SubnetId}`;
  if (route === undefined) return `${subject}, and ${problem}`;
  if (route.NatGatewayId === id) return `${subject}, whose default route leads back to it`;
  if (gateway.ConnectivityType !== 'private' || !isInternetGateway(route)) return undefined;
  return `its NAT gateway ${id} is private, so it can't use an internet gateway`;
}

const isInternetGateway = ({ GatewayId = '' }: Route) => GatewayId.startsWith('igw-');

function aclProblems(acls: readonly NetworkAcl[], subnets: readonly Subnet[]): readonly string[] {
  const flows = [
    { what: 'outbound HTTPS', direction: 'out', ports: https },
    { what: 'the responses to HTTPS requests', direction: 'in', ports: ephemeralPorts },
  ] as const;
  const problems = subnets.map(({ id }) => {
    const acl = acls.find((each) => each.subnets.includes(id));
    if (acl === undefined) return undefined;
    // Denying a few addresses is common, and no obstacle.
    const rules = acl.rules.filter(({ isAllowed, network }) => isAllowed || isMost([network]));
    for (const { what, ...flow } of flows) {
      const denial = findDenial(rules, { ...flow, protocol: 'tcp', networks: ['0.0.0.0/0'] });
      if (denial === undefined || !isMost(denial.networks)) continue;
      const { rule } = denial;
      const cause = rule ? `rule ${rule.number}, ${aclRuleText(rule)}` : 'no rule matches';
      return `its network ACL ${acl.id} denies ${what} (${cause})`;
    }
    return undefined;
  });
  return bySubnet(subnets, problems);
}

async function groupProblems(
  aws: Ec2,
  vpc: string,
  { groups: given = [] }: LaunchSettings,
  signal: AbortSignal | undefined,
): Promise<readonly string[]> {
  const names = given.length > 0 ? given : ['default'];
  const groups = await Promise.all(names.map((name) => findGroup(aws, name, vpc, signal)));
  const networks = groups
    .flatMap(({ rules }) => rules)
    .filter(({ direction, protocol }) => direction === 'out' && ['tcp', 'all'].includes(protocol))
    .filter(({ ports }) => containsPorts(ports, https))
    .flatMap(({ peer }) => (peer.type === 'network' ? [peer.cidr] : []));
  if (isMost(networks)) return [];
  return [`their security groups (${names.join(', ')}) don't allow outbound HTTPS to 0.0.0.0/0`];
}

/** Whether the networks cover a large part of the internet. */
const isMost = (networks: readonly string[]) => publicShare(networks, 4) > 0.25;

/** Names the subnets that have each problem. `problems` is in the order of `subnets`. */
function bySubnet(subnets: readonly Subnet[], problems: readonly (string | undefined)[]) {
  return [...new Set(problems)].flatMap((problem) => {
    const ids = subnets.filter((_, at) => problems[at] === problem).map(({ id }) => id);
    return problem === undefined ? [] : [`in ${ids.join(' or ')}, ${problem}`];
  });
}
