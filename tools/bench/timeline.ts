import { once } from 'node:events';
import { get } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Site, siteName } from '../../test/harness/debian-site.ts';
import { Running } from '../../test/harness/processes.ts';

const visitEveryMs = 50;

/** Runs `tserf deploy` while a visitor waits for `page`. The times are seconds since its start. */
export async function timeline(site: Site, args: readonly string[], page: string) {
  const beganMs = performance.now();
  const elapsed = () => (performance.now() - beganMs) / 1_000;
  const command = new Running('docker', [
    'exec',
    site.container('web-1'),
    'tserf',
    'deploy',
    ...args,
  ]);
  async function visit(): Promise<string> {
    const request = get({ host: site.address('web-1'), headers: { host: siteName } });
    const [response] = await once(request, 'response');
    return text(response);
  }
  async function when(hasHappened: () => boolean | Promise<boolean>): Promise<number> {
    while (command.alive && !(await hasHappened())) await sleep(visitEveryMs);
    return elapsed();
  }
  const [started, seen, firstDone, code] = await Promise.all([
    when(() => command.stdout !== ''),
    // Without an overlap, some requests fail.
    when(async () => (await visit().catch(String)) === page),
    when(() => command.stdout.includes(': done')),
    command.exited,
  ]);
  if (code !== 0) throw new Error(`${command.command} failed: ${command.stdout}${command.stderr}`);
  const ended = elapsed();
  if ((await visit()) !== page) throw new Error(`visitors do not get ${page}: ${command.stdout}`);
  return { started, seen, firstDone, ended };
}
