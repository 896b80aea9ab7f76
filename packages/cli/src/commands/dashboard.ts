import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { FormatContext, Io } from '@tserf/command';
import {
  bool,
  CommandError,
  defineAgentCommand,
  duration,
  onStopSignal,
  printLine,
  printResult,
  rpcTarget,
} from '@tserf/command';
import { forwardHttp, isSshAddress, type SshAddress } from '@tserf/command/ssh';
import { isLoopback, joinHostPort, parsePort, pause, splitHostPort } from '@tserf/core/internal';

/** How long a browser may take to start. */
const browserMs = 10_000;

/** All that the page can use. A stolen address must not give the encryption key. */
const pageRights = ['read', 'monitor', 'event', 'query', 'plugin:deploy', 'plugin:config-push'];

export const command = defineAgentCommand({
  usage: 'dashboard [options]',
  description:
    'Prints the address of the web page of an agent, and opens it in a browser. The address contains a temporary token, so do not pass it on. The agent needs the setting http_addr. With -rpc-addr=ssh://…, the command forwards the page until Ctrl-C.',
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
    const { address: rpcAddress, replyTimeoutMs } = rpcTarget(flags, io.env);
    const { token } = await client
      .temporaryToken({ permissions: pageRights, ttlMs: flags.ttl })
      // A client with fewer rights passes on its own.
      .catch(() => client.temporaryToken({ ttlMs: flags.ttl }));
    const fragment = `#token=${encodeURIComponent(token)}`;
    if (isSshAddress(rpcAddress)) {
      await client.close();
      return serveThroughSsh(context, { address: rpcAddress, timeoutMs: replyTimeoutMs, fragment });
    }
    const shown = isEverywhere ? hostOf(rpcAddress) : host;
    const name = newName(host);
    const { origin } = new URL(`http://${joinHostPort(name ?? shown, parsePort(port))}`);
    const url = `${origin}/${fragment}`;
    printResult(context, url, { url });
    if (io.stdout.isTTY !== true) return 0;
    if (io.env['SSH_CONNECTION'] === undefined) {
      if (flags.open) await openBrowser(url, io);
    } else if (isLoopback(shown)) {
      printLine(
        io.stderr,
        'To reach it, run on your own machine: tserf dashboard -rpc-addr=ssh://…',
      );
    }
    return 0;
  },
});

/** Forwards the page to a port of this machine until a signal arrives or the token expires. */
async function serveThroughSsh(
  context: FormatContext & { readonly flags: { readonly open: boolean; readonly ttl: number } },
  { address, timeoutMs, fragment }: { address: SshAddress; timeoutMs: number; fragment: string },
): Promise<number> {
  const { flags, io } = context;
  const forwarding = await forwardHttp(address, { timeoutMs });
  const stopping = new AbortController();
  const ignoreSignals = onStopSignal(io, () => stopping.abort());
  try {
    // The port is random, so nothing that an earlier listener has left in the browser applies to it.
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
 * A user who has had the port while the agent was stopped may have left a service worker or cached files in the browser. They do not
 * apply to a new name. Browsers know that it means 127.0.0.1 and ::1, except Safari.
 */
function newName(host: string): string | undefined {
  const isPossible = ['127.0.0.1', '::1'].includes(host) && process.platform !== 'darwin';
  return isPossible ? `tserf-${randomBytes(6).toString('hex')}.localhost` : undefined;
}

/** The address may also be the path of a socket. */
function hostOf(rpcAddress: string | undefined): string {
  return (rpcAddress && !rpcAddress.includes('/') && splitHostPort(rpcAddress).host) || '127.0.0.1';
}

/** Other users can read the arguments of a program. So the browser gets a private file, which leads to the address. */
async function openBrowser(url: string, io: Io): Promise<void> {
  const desktop = io.env['DISPLAY'] || io.env['WAYLAND_DISPLAY'] ? 'xdg-open' : undefined;
  const program = { darwin: 'open', win32: 'explorer' }[process.platform as string] ?? desktop;
  if (program === undefined) return;
  const dir = await mkdtemp(join(tmpdir(), 'tserf-'));
  const file = join(dir, 'dashboard.html');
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
    await rm(dir, { recursive: true });
  }
}
