import { existsSync } from 'node:fs';
import type { OptionsReview } from '@tserf/agent/plugin';
import { kindOf, type Layer } from './options.js';

/**
 * Refuses to run apps on a machine without systemd, and warns about apps whose releases would run with
 * the agent's privileges.
 */
export function reviewApps(
  apps: Readonly<Record<string, Layer>>,
  { isForOtherHost }: { readonly isForOtherHost: boolean },
  hasSystemd = existsSync('/run/systemd/system'),
): OptionsReview {
  const entries = Object.entries(apps);
  const unsupported =
    hasSystemd || isForOtherHost ? [] : entries.filter(([, app]) => kindOf(app) === 'run');
  return {
    problems: unsupported.map(([name]) => ({
      path: ['apps', name],
      message:
        "needs systemd, which is not running here. Use 'dir' instead, and restart the app in the 'after' hook",
    })),
    notes: entries.flatMap(([name, app]) =>
      [permissionsNote, envNote, restartNote].flatMap((note) => note(name, app) ?? []),
    ),
  };
}

function permissionsNote(name: string, app: Layer): string | undefined {
  if (app.image !== undefined)
    return `${name} runs in Docker, which gives the agent root-equivalent access; its containers are confined only by 'docker_options' and Docker's defaults`;
  const { dir, build, migrate, before, after, log, health } = app;
  if (
    dir === undefined ||
    (build ?? migrate ?? before ?? after ?? log ?? health?.command) === undefined
  )
    return undefined;
  return `the commands of ${name} run as the agent's user. If they execute files from a release, anyone who can deploy ${name} can control this agent. Use 'run' to give the app its own user`;
}

function envNote(name: string, { dir, env = {} }: Layer): string | undefined {
  if (dir === undefined || Object.keys(env).length === 0) return undefined;
  return `only the commands of ${name} receive its 'env', not a web server or a service that they restart`;
}

function restartNote(name: string, { dir, health, after }: Layer): string | undefined {
  if (dir === undefined || health === undefined || after !== undefined) return undefined;
  return `${name} has no 'after' hook, so a deploy restarts nothing. A server that caches code or paths keeps running the old release, and passes the health check`;
}
