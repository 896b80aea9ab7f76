import { caddyCa } from '../harness/debian-servers.ts';
import {
  type Answer,
  type Machine,
  type Site,
  type Step,
  stepsOf,
} from '../harness/debian-site.ts';
import { eventually } from '../harness/eventually.ts';

/*
 * Sets up the cluster from docs/guides/haproxy-and-nginx.md, using the
 * commands on that page.
 */

export const webServers: readonly Machine[] = ['web-1', 'web-2', 'web-3'];

export const confirmRecipients: Answer = [/\[y\/N\]/, 'yes'];

const enterDatabaseUrl: Answer = [
  /DATABASE_URL.*: /,
  'postgresql+psycopg://notes_1:PASSWORD_1@10.0.0.6/notes',
];

/** Starts from scratch and finishes with three web servers serving the shop behind HAProxy. */
export async function followFirstDeploy(site: Site): Promise<void> {
  const follow = async (heading: string, machines: readonly Machine[]) => {
    let outputs: string[] = [];
    for (const step of stepsOf('docs/guides/haproxy-and-nginx.md', heading))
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
export async function followAppSetup(site: Site): Promise<string> {
  await site.add('db');
  const steps = guideSteps('An app behind HAProxy');
  const [database, accept, secret, deploy] = steps as [Step, Step, Step, Step];
  const [url] = await Promise.all([
    site.follow('db', database),
    ...webServers.map((machine) => site.follow(machine, accept)),
  ]);
  site.replacements.set('PASSWORD_1', /notes_1:(\w+)@/.exec(url)?.[1] ?? '');
  await site.follow('balancer', secret, [confirmRecipients, enterDatabaseUrl]);
  await site.follow('balancer', deploy);

  site.replacements.set('\treverse_proxy', '\ttls internal\n\treverse_proxy');
  const [setUp, visit] = guideSteps('HTTPS') as [Step, Step];
  await site.follow('balancer', setUp);
  const trust = `cp ${caddyCa} /usr/local/share/ca-certificates; update-ca-certificates`;
  await eventually(() => site.run('balancer', trust), { withinMs: 60_000, everyMs: 1_000 });
  await eventually(() => site.follow('balancer', visit), { withinMs: 60_000, everyMs: 1_000 });
  return site.run('balancer', `cat ${caddyCa}`);
}

export function passwordSteps(): [create: Step, set: Step, drop: Step] {
  return stepsOf('docs/guides/secrets.md', 'Change a database password') as [Step, Step, Step];
}

export function guideSteps(heading: string): Step[] {
  return stepsOf('docs/guides/haproxy-and-nginx.md', heading);
}

/**
 * Runs a section of docs/guides/haproxy-and-nginx.md. The first line of each step names the machines to run
 * it on. Resolves to the combined output.
 */
export async function followSection(site: Site, heading: string): Promise<string> {
  const outputs: string[] = [];
  for (const step of guideSteps(heading)) {
    const following = machinesOf(step).map((machine) => site.follow(machine, step));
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
  throw new Error(`the first line names no known machine:\n${commands}`);
}
