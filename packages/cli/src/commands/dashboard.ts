import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Io } from '@tserf/command';
import { bool, CommandError, defineAgentCommand, duration, printLine } from '@tserf/command';
import type { FormatContext } from '@tserf/command/experimental';
import { onStopSignal, printResult, rpcTarget } from '@tserf/command/experimental';
import { forwardHttp, isSshAddress, type SshAddress } from '@tserf/command/ssh';
import { isLoopback, joinHostPort, parsePort, pause, splitHostPort } from '@tserf/core/internal';

/** How long a browser may take to start. */
const browserMs = 10_000;

/**
 * The token gets only the permissions that the dashboard needs, so that a leaked URL cannot expose
 * the encryption key or change a release.
 */
const dashboardPermissions = ['read', 'monitor', 'event', 'query'];

export const command = defineAgentCommand({
  usage: 'dashboard [options]',
  description:
    'Prints the dashboard URL and opens it in a browser. The URL contains a temporary token, so do not share it. The agent must have http_addr set. With -rpc-addr=ssh://…, the command tunnels the dashboard until Ctrl-C.',
  flags: {
    open: bool('Open a browser when run in a desktop terminal.', true),
    ttl: duration('DURATION', 'How long the URL is valid, at most 24h.', 12 * 3_600_000),
  },
  examples: [
    [
      'tserf dashboard -open=false -ttl=1h',
      'Print a URL that is valid for one hour, without opening a browser.',
    ],
  ],
  failure: 'Error opening the dashboard',
  scope: 'cluster',
  async run(context, client) {
    const { flags, io } = context;
    const address = (await client.stats())['http']?.['address'];
    if (address === undefined)
      throw new CommandError(
        'this agent does not serve the dashboard: add "http_addr: 127.0.0.1:7380" to its configuration, and restart it',
      );
    const { host, port } = splitHostPort(address);
    const isWildcard = host === '0.0.0.0' || host === '::';
    const { address: rpcAddress, replyTimeoutMs } = rpcTarget(flags, io.env);
    const { token } = await client
      .temporaryToken({ permissions: dashboardPermissions, ttlMs: flags.ttl })
      // If the client lacks some of these permissions, delegate the ones that it has.
      .catch(() => client.temporaryToken({ ttlMs: flags.ttl }));
    const fragment = `#token=${encodeURIComponent(token)}`;
    if (isSshAddress(rpcAddress)) {
      await client.close();
      return serveThroughSsh(context, { address: rpcAddress, timeoutMs: replyTimeoutMs, fragment });
    }
    const shown = isWildcard ? hostOf(rpcAddress) : host;
    const name = freshHostName(host);
    const { origin } = new URL(`http://${joinHostPort(name ?? shown, parsePort(port))}`);
    const url = `${origin}/${fragment}`;
    printResult(context, url, { url });
    if (io.stdout.isTTY !== true) return 0;
    if (io.env['SSH_CONNECTION'] === undefined) {
      if (flags.open) await openBrowser(url, io);
    } else if (isLoopback(shown)) {
      printLine(
        io.stderr,
        'To open the dashboard, run this on your own machine: tserf dashboard -rpc-addr=ssh://…',
      );
    }
    return 0;
  },
});

/** Forwards the dashboard to a local port until a signal arrives or the token expires. */
async function serveThroughSsh(
  context: FormatContext & { readonly flags: { readonly open: boolean; readonly ttl: number } },
  { address, timeoutMs, fragment }: { address: SshAddress; timeoutMs: number; fragment: string },
): Promise<number> {
  const { flags, io } = context;
  const forwarding = await forwardHttp(address, { timeoutMs });
  const stopping = new AbortController();
  const ignoreSignals = onStopSignal(io, () => stopping.abort());
  try {
    // The port is random, so browser state left by a previous listener does not apply to this
    // origin.
    const url = `http://127.0.0.1:${forwarding.port}/${fragment}`;
    printResult(context, url, { url });
    printLine(io.stderr, 'Forwarding the dashboard through SSH. Press Ctrl-C to stop.');
    const expired = pause(flags.ttl, AbortSignal.any([stopping.signal, forwarding.lost]));
    if (flags.open && io.stdout.isTTY === true) await openBrowser(url, io);
    await expired;
    if (forwarding.lost.aborted && !stopping.signal.aborted)
      throw new CommandError(`the connection to ${address} was lost`);
    return 0;
  } finally {
    ignoreSignals();
    await forwarding.close();
  }
}

/**
 * Returns a fresh `.localhost` host name. Another user who bound the port while the agent was
 * stopped may have left a service worker or cached files in the browser, and these don't apply to a
 * new origin. All browsers except Safari resolve such names to 127.0.0.1 and ::1.
 */
function freshHostName(host: string): string | undefined {
  const isPossible = ['127.0.0.1', '::1'].includes(host) && process.platform !== 'darwin';
  return isPossible ? `tserf-${randomBytes(6).toString('hex')}.localhost` : undefined;
}

/** Returns the host of the RPC address, or loopback if the address is a socket path. */
function hostOf(rpcAddress: string | undefined): string {
  return (rpcAddress && !rpcAddress.includes('/') && splitHostPort(rpcAddress).host) || '127.0.0.1';
}

/**
 * Opens the URL in a browser. Other users can read a process's arguments, so the browser is given a
 * private file that redirects to the URL.
 */
async function openBrowser(url: string, io: Io): Promise<void> {
  const desktop = io.env['DISPLAY'] || io.env['WAYLAND_DISPLAY'] ? 'xdg-open' : undefined;
  const opener = { darwin: 'open', win32: 'explorer' }[process.platform as string] ?? desktop;
  if (opener === undefined) return;
  const dir = await mkdtemp(join(tmpdir(), 'tserf-'));
  const file = join(dir, 'dashboard.html');
  const aborter = new AbortController();
  const ignoreSignal = io.onSignal('SIGINT', () => aborter.abort());
  try {
    await writeFile(
      file,
      `<meta http-equiv="refresh" content="0;url=${url.replaceAll('"', '%22')}">`,
    );
    printLine(io.stderr, 'Opening a browser. If the dashboard does not appear, use the URL above.');
    const browser = spawn(opener, [file], { stdio: 'ignore', detached: true });
    browser.once('error', () => aborter.abort()).unref();
    await pause(browserMs, aborter.signal);
  } finally {
    ignoreSignal();
    await rm(dir, { recursive: true });
  }
}
