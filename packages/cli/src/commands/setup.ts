import { CommandError, defineCommand } from '@tserf/command';
import { failureText } from '@tserf/command/experimental';
import { isSshAddress, parseSshAddress } from '@tserf/command/ssh';
import { joinHostPort, plural } from '@tserf/core/internal';
import { grantsOf, grantText } from '../init/grants.js';
import { checkSetup, type Setup } from '../setup/check.js';
import { rememberCluster, rememberNewServer } from '../setup/connection.js';
import { type SetupContext, setupFlags, systemPackagesOf } from '../setup/flags.js';
import {
  changesText,
  grantsText,
  notesText,
  portsText,
  type SetUpServer,
  wayBackText,
} from '../setup/plan-text.js';
import { Session } from '../setup/session.js';

/** A leading dash would be an option, and a trailing one makes apt remove the package. */
const packageName = /^\w[\w.+:-]*(?<!-)$/;

export const command = defineCommand({
  usage: 'setup [options] server ...',
  description: [
    'Sets up servers through SSH: installs tserf, your system packages and your configuration, creates a cluster or joins yours, and waits until each agent is healthy. A server is ssh://USER@HOST, where the user is root or may use sudo.',
    'All servers are checked first, also by a new package against their stored state, and then changed one at a time. A configuration with which an agent fails is undone. Repeat the command to apply changes, to finish an interrupted run, or to restore what has stopped or was deleted.',
    'The cluster is remembered in ~/.config/tserf/cluster. Later commands use it unless they are given an address, or this machine has an agent.',
  ],
  flags: setupFlags,
  examples: [
    [
      'tserf setup ssh://root@203.0.113.5 -config=server -install=caddy',
      'Set up the first server, or update it.',
    ],
    ['tserf setup ssh://ada@web-2 ssh://ada@web-3 -config=server', 'Add two more.'],
    ['tserf setup ssh://root@test-1 -trust-domain=staging', 'Create a second cluster.'],
  ],
  check(context) {
    const { args, flags } = context;
    if (!args.every((each) => isSshAddress(each) && parseSshAddress(each).socket === undefined))
      return 'write each server as ssh://[USER@]HOST[:PORT], such as ssh://root@203.0.113.5';
    if (flags.bind !== undefined && args.length > 1) return '-bind is for one server at a time';
    const invalid = systemPackagesOf(context).find((name) => !packageName.test(name));
    return invalid === undefined ? undefined : `-install: "${invalid}" is not a package name`;
  },
  async run(context) {
    const [first = 'ssh://', ...others] = context.args.filter(isSshAddress);
    const session = new Session(context);
    const setup = await checkSetup(context, session, [first, ...others]);
    printPlan(session, setup);
    if (context.flags['dry-run'])
      session.print('', 'This was a dry run, so no server was changed.');
    else await execute(context, session, setup);
    return 0;
  },
});

function printPlan(session: Session, { name, invitation, plans }: Setup): void {
  const isNew = plans.some(({ membership }) => membership === 'create');
  session.print('', `Plan for the ${isNew ? 'new ' : ''}cluster '${name}':`);
  for (const plan of plans) {
    const changes = changesText(plan).map((change) => `    ${change}`);
    session.print(
      `  ${plan.server.address}${changes.length > 0 ? '' : ': no changes'}`,
      ...changes,
    );
  }
  session.print(...notesText(plans));
  if (invitation === undefined) return;
  session.print('New servers will trust these operators:');
  for (const grant of grantsOf(invitation.trust)) session.print(`  ${grantText(grant)}`);
}

async function execute(context: SetupContext, session: Session, setup: Setup): Promise<void> {
  const { name, address, plans } = setup;
  let { invitation } = setup;
  const reports: SetUpServer[] = [];
  for (const [index, plan] of plans.entries()) {
    const { server, membership } = plan;
    session.print('', `${server.address} (${index + 1} of ${plans.length})`);
    // This comes first, because the server may be a member when an interrupted run is repeated.
    for (const warning of rememberNewServer(context, name, server))
      session.print(`  Warning: ${warning}`);
    const report = await session
      .apply(plan, membership === 'keep' ? undefined : invitation)
      .catch((cause) => {
        const rest = plans.slice(index + 1).map((each) => each.server.address);
        const lines = [`${server.address}: ${failureText(cause).replaceAll('\n', '\n  ')}`];
        if (rest.length > 0) lines.push(`Not changed: ${rest.join(', ')}`);
        lines.push('Fix the problem, and repeat this command.');
        if (session.hasInstalledOn(server.address)) lines.push(...wayBackText(plan));
        throw new CommandError(lines.join('\n'), { cause });
      });
    const { node, members } = report;
    const warnings = [...report.unreadableState, ...report.warnings];
    session.print(`  ${node} is healthy, in a cluster of ${plural(members.length, 'member')}`);
    session.print(...warnings.map((warning) => `  Warning: ${warning}`));
    const { httpPort, httpsPort } = server.facts.caddy;
    reports.push({ ...report, httpPort, httpsPort });
    if (membership === 'create' && invitation !== undefined)
      invitation = {
        ...invitation,
        join: members.map((each) => joinHostPort(each.address, each.port)),
      };
  }
  const connection = await rememberCluster(context, { name, address });
  for (const lines of [portsText(reports), connection, grantsText(reports)])
    if (lines.length > 0) session.print('', ...lines);
}
