// Restores the systemd units that a server needs, whatever has happened to them.
import { CommandError } from '@tserf/command';
import { attempt, isActive, journalOf, run } from './programs.js';

const controlSocket = 'tserf-control.socket';

/** Makes the agent start at boot, and starts its socket unless root has masked that. */
export function enableAgent(): void {
  enable('tserf');
  if (!isActive(controlSocket) && !enablementOf(controlSocket).startsWith('masked'))
    run(['systemctl', 'start', controlSocket]);
}

export function startCaddy(): void {
  enable('caddy');
  if (isActive('caddy')) return;
  // A unit that has reached its start limit would refuse.
  attempt(['systemctl', 'reset-failed', 'caddy']);
  if (!attempt(['systemctl', 'restart', 'caddy']).isOk)
    throw new CommandError(`Caddy does not start:\n${journalOf('caddy')}`);
}

/** The plugin would notice the loss only after Caddy's next start, which then has no sites. */
export function restoreCaddyDropIn(): void {
  run(['/usr/sbin/tserf-control'], 'caddy reload');
}

function enable(unit: string): void {
  if (enablementOf(unit) === 'disabled') run(['systemctl', 'enable', unit]);
}

const enablementOf = (unit: string) => attempt(['systemctl', 'is-enabled', unit]).stdout.trim();
