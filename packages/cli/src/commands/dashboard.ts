import { spawn } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isLoopback, joinHostPort, parsePort, pause, splitHostPort } from '@tserf/core/internal';
import { bool, duration } from '../flags.js';
import type { Io } from '../io.js';
import { CommandError, printLine, printResult } from '../output.js';
import { defineAgentCommand, rpcTarget } from '../rpc.js';

/** How long a browser may take to start. */
const browserMs = 10_000;

export const command = defineAgentCommand({
  usage: 'dashboard [options]',
  description:
    'Prints the address of the web page of an agent, and opens it in a browser. The address contains a temporary token with your rights, so do not pass it on. The agent needs the setting http_addr.',
  flags: {
    open: bool('Open a browser, if this is a terminal on a desktop.', true),
    ttl: duration('DURATION', 'How long the address works: 24h at most.', 12 * 3_600_000),
  },
  examples: [['tserf dashboard -open=false -ttl=1h', 'Only print an address, for one hour.']],
  failure: 'Error opening the dashboard',
  async run(context, client) {
    const { flags, io } = context;
    const address = (await client.stats())['http']?.['address'];
    if (address === undefined)
      throw new CommandError(
        'this agent serves no page: add "http_addr: 127.0.0.1:7380" to its configuration, and restart it',
      );
    const { host, port } = splitHostPort(address);
    const isEverywhere = host === '0.0.0.0' || host === '::';
    const shown = isEverywhere ? hostOf(rpcTarget(flags, io.env).address) : host;
    const { token } = await client.temporaryToken({ ttlMs: flags.ttl });
    const { origin } = new URL(`http://${joinHostPort(shown, parsePort(port))}`);
    const url = `${origin}/#token=${encodeURIComponent(token)}`;
    printResult(context, url, { url });
    if (io.stdout.isTTY !== true) return 0;
    if (io.env['SSH_CONNECTION'] === undefined) {
      if (flags.open) await openBrowser(url, io);
    } else if (isLoopback(shown))
      printLine(io.stderr, `To reach it, log in with: ssh -L ${port}:${new URL(url).host} …`);
    return 0;
  },
});

/** The address may also be the path of a socket. */
function hostOf(rpcAddress: string | undefined): string {
  return (rpcAddress && !rpcAddress.includes('/') && splitHostPort(rpcAddress).host) || '127.0.0.1';
}

/** Other users can read the arguments of a program. So the browser gets a private file, which leads to the address. */
async function openBrowser(url: string, io: Io): Promise<void> {
  const desktop = io.env['DISPLAY'] || io.env['WAYLAND_DISPLAY'] ? 'xdg-open' : undefined;
  const program = { darwin: 'open', win32: 'explorer' }[process.platform as string] ?? desktop;
  if (program === undefined) return;
  const folder = await mkdtemp(join(tmpdir(), 'tserf-'));
  const file = join(folder, 'dashboard.html');
  const ending = new AbortController();
  const ignoreSignal = io.onSignal('SIGINT', () => ending.abort());
  try {
    await writeFile(
      file,
      `<meta http-equiv="refresh" content="0;url=${url.replaceAll('"', '%22')}">`,
    );
    printLine(io.stderr, 'Opening a browser. If it shows no dashboard, use the address above.');
    const browser = spawn(program, [file], { stdio: 'ignore', detached: true });
    browser.once('error', () => ending.abort()).unref();
    await pause(browserMs, ending.signal);
  } finally {
    ignoreSignal();
    await rm(folder, { recursive: true });
  }
}
