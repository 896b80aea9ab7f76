import { eventually } from '../harness/eventually.ts';
import { type Answer, type Machine, type Site, type Step, stepsOf } from './site.ts';

/*
 * Sets up the cluster from docs/guides/first-deploy.md and docs/guides/real-app.md, using the
 * commands on those pages.
 */

export const webServers: readonly Machine[] = ['web-1', 'web-2', 'web-3'];

export const confirmRecipients: Answer = [/\[y\/N\]/, 'yes'];

export const enterDatabaseUrl = (login: 1 | 2): Answer => [
  /DATABASE_URL.*: /,
  `postgresql+psycopg://notes_${login}:PASSWORD_${login}@10.0.0.6/notes`,
];

/** Starts from scratch and finishes with three web servers serving the shop behind HAProxy. */
export async function followFirstDeploy(site: Site): Promise<void> {
  const follow = async (heading: string, machines: readonly Machine[]) => {
    let outputs: string[] = [];
    for (const step of stepsOf('docs/guides/first-deploy.md', heading))
      outputs = await Promise.all(machines.map((machine) => site.run(machine, step.commands)));
    return outputs.join('\n');
  };
  await site.add('balancer', ...webServers);
  await follow('All machines: install tserf', ['balancer', ...webServers]);
  keepInvitation(site, await follow('Create the cluster', ['balancer']));
  await follow('Web servers', webServers);
  await follow('Load balancer', ['balancer']);
  await follow('The first deploy', ['balancer']);
}

/**
 * Continues after `followFirstDeploy`, until the balancer serves notes 1.0 over HTTPS. Resolves to
 * the certificate of Caddy's CA.
 */
export async function followRealAppSetup(site: Site): Promise<string> {
  await site.add('db');
  await Promise.all([followSection(site, 'The database'), followSection(site, 'The app')]);
  await followSection(site, 'The password', [confirmRecipients, enterDatabaseUrl(1)]);
  await followSection(site, 'The first release');

  site.replacements.set('\treverse_proxy', '\ttls internal\n\treverse_proxy');
  const [setUp, visit] = realAppSteps('HTTPS') as [Step, Step];
  await site.follow('balancer', setUp);
  const certificate = '/var/lib/caddy/.local/share/caddy/pki/authorities/local/root.crt';
  const trust = `cp ${certificate} /usr/local/share/ca-certificates; update-ca-certificates`;
  await eventually(() => site.run('balancer', trust), { withinMs: 60_000, everyMs: 1_000 });
  await eventually(() => site.follow('balancer', visit), { withinMs: 60_000, everyMs: 1_000 });
  return site.run('balancer', `cat ${certificate}`);
}

export function realAppSteps(heading: string): Step[] {
  return stepsOf('docs/guides/real-app.md', heading);
}

/**
 * Runs a section of docs/guides/real-app.md. The first line of each step names the machines to run
 * it on. Resolves to the combined output.
 */
export async function followSection(
  site: Site,
  heading: string,
  answers?: readonly Answer[],
): Promise<string> {
  const outputs: string[] = [];
  for (const step of realAppSteps(heading)) {
    const following = machinesOf(step).map((machine) =>
      site.follow(machine, step, machine === 'balancer' ? answers : []),
    );
    outputs.push(...(await Promise.all(following)));
  }
  return outputs.join('\n');
}

/** Extracts the invitation from the output of `tserf init`. */
export function keepInvitation(site: Site, output: string): void {
  site.replacements.set('INVITATION', /echo (\S+)/.exec(output)?.[1] ?? '');
}

function machinesOf({ commands }: Step): readonly Machine[] {
  if (commands.startsWith('# On each web server\n')) return webServers;
  if (commands.startsWith('# On the balancer\n')) return ['balancer'];
  if (commands.startsWith('# On db\n')) return ['db'];
  throw new Error(`the first line names no known machine:\n${commands}`);
}
