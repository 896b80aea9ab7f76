import { type ChildProcessByStdio, execFile, spawn } from 'node:child_process';
import { Duplex, type Readable, type Writable } from 'node:stream';
import { after, errorCode, shellWord, type Timer } from '@tserf/core/internal';
import { CommandError, showValue } from '../output/output.js';
import { parseSshAddress, type SshAddress } from './address.js';
import { findGreeting, type Greeting, type RelayService } from './greeting.js';
import { SshLog } from './ssh-log.js';
import { UnreachableError } from './unreachable-error.js';

export interface RelayOptions {
  /** Timeout for the login, including prompts. 0 disables it. */
  readonly timeoutMs: number;
  /** Suppresses ssh's prompts and messages. */
  readonly isUnattended?: boolean | undefined;
  /** Limits the wait for a server that is down, and tells that from a failed login. */
  readonly hasFallback?: boolean | undefined;
}

interface Ssh {
  readonly child: ChildProcessByStdio<Writable, Readable, null>;
  /** Resolves to the exit status, or to the name of a signal. */
  readonly exited: Promise<number | string>;
  readonly log: SshLog | undefined;
}

/**
 * Overrides ssh settings that are meant for interactive logins. An existing master connection is
 * reused, but a new one is never created, because it would outlive the command and later logins
 * would inherit these overrides.
 */
const overrides = [
  'RequestTTY=no',
  'RemoteCommand=none',
  'ClearAllForwardings=yes',
  'ForwardAgent=no',
  'ForwardX11=no',
  'PermitLocalCommand=no',
  'ControlMaster=no',
].map((option) => `-o${option}`);

/** Exit statuses. We define `sshMissing`; the others come from ssh and from the server's shell. */
const statuses = { sshMissing: 254, sshFailed: 255, commandNotFound: 127 } as const;

/**
 * Runs ssh with SIGINT ignored. Ctrl-C signals the whole foreground process group, but commands
 * still need their connection in order to clean up.
 */
const ignoringInterrupts = `trap '' INT; command -v ssh >/dev/null || exit ${statuses.sshMissing}; exec ssh "$@"`;

/** Maximum amount of output from the server's login scripts. */
const preambleLimitBytes = 64 * 1024;

/** Without a limit, ssh waits for minutes for a server that is switched off. */
const connectLimitMs = 10_000;

/** How long to wait for ssh to exit after its stdin is closed. */
const exitGraceMs = 1_000;

/**
 * Runs `tserf relay` on a server through the user's ssh, which prompts on the terminal and prints
 * its own messages. Destroying the stream stops ssh. If this process dies instead, ssh exits
 * because its input is closed.
 *
 * @throws {CommandError} If ssh is missing, the login fails, or the server has no tserf or no
 *   running agent. It is an `UnreachableError` if the server or its agent is known to be down.
 */
export async function openRelay(
  address: SshAddress,
  service: RelayService,
  options: RelayOptions,
): Promise<Duplex> {
  const { destination, socket } = parseSshAddress(address);
  const command = ['tserf', 'relay'];
  if (service === 'http') command.push('-http');
  if (socket !== undefined) command.push(shellWord(`-rpc-addr=${socket}`));
  const ssh = await startSsh(destination, command.join(' '), options);
  const stopWatching = killOnSignal(ssh);
  try {
    const { greeting, rest } = await readGreeting(ssh, options.timeoutMs);
    ssh.log?.unlink();
    if (greeting.status === 'failed') throw new UnreachableError(showValue(greeting.reason));
    if (greeting.status !== service)
      throw new CommandError(`the server forces a command other than "${command.join(' ')}"`);
    return streamOf(ssh, rest);
  } catch (error) {
    ssh.child.kill();
    await stop(ssh);
    if (!(error instanceof CommandError)) throw error;
    const Failure = error instanceof UnreachableError ? UnreachableError : CommandError;
    throw new Failure(`${address}: ${error.message}`, { cause: error });
  } finally {
    stopWatching();
  }
}

/** Returns the arguments for an ssh that runs a command without a terminal or any forwarding. */
export function sshArguments(address: SshAddress, command: string): string[] {
  return [...overrides, ...parseSshAddress(address).destination, command];
}

async function startSsh(
  destination: readonly string[],
  command: string,
  { timeoutMs, isUnattended, hasFallback }: RelayOptions,
): Promise<Ssh> {
  const limit = hasFallback ? await connectLimit(destination, timeoutMs) : [];
  const isShared = process.platform !== 'win32' && (await hasMaster(destination));
  const log = hasFallback ? new SshLog() : undefined;
  const args = [
    ...overrides,
    ...(isUnattended ? ['-oBatchMode=yes'] : []),
    ...limit,
    ...(log ? ['-E', log.path] : []),
    ...destination,
    command,
  ];
  const stdio: ['pipe', 'pipe', 'ignore' | 'inherit'] = [
    'pipe',
    'pipe',
    isUnattended ? 'ignore' : 'inherit',
  ];
  const child =
    process.platform === 'win32'
      ? spawn('ssh', args, { stdio })
      : spawn('/bin/sh', ['-c', ignoringInterrupts, 'sh', ...args], {
          stdio,
          // When ssh uses a master connection, it handles SIGINT even if the signal is ignored. It
          // never prompts in that case, so detach it from the terminal.
          detached: isShared,
        });
  // Ignore write errors. The exit status explains why ssh stopped reading.
  child.stdin.on('error', () => {});
  const exited = new Promise<number | string>((resolve) => {
    child.once('exit', (status, signal) => resolve(status ?? String(signal)));
    child.once('error', (error) =>
      resolve(errorCode(error) === 'ENOENT' ? statuses.sshMissing : error.message),
    );
  }).finally(() => log?.close());
  return { child, exited, log };
}

/**
 * Returns the option that limits the time to connect, unless the user has set one. There is none
 * with a proxy, because the time would include that proxy's prompts.
 */
async function connectLimit(destination: readonly string[], loginMs: number): Promise<string[]> {
  const settings = await new Promise<string>((resolve) => {
    execFile('ssh', ['-G', ...destination], { timeout: 5_000 }, (_error, text) => resolve(text));
  });
  if (/^(connecttimeout \d|proxyjump |proxycommand )/m.test(settings)) return [];
  // ssh has to give up first, because a login that times out may have been waiting for the user.
  const limitMs = loginMs > 0 ? Math.min(connectLimitMs, loginMs / 2) : connectLimitMs;
  return [`-oConnectTimeout=${Math.ceil(limitMs / 1_000)}`];
}

function hasMaster(destination: readonly string[]): Promise<boolean> {
  return new Promise((resolve) => {
    spawn('ssh', ['-O', 'check', ...destination], { stdio: 'ignore', timeout: 5_000 })
      .once('exit', (status) => resolve(status === 0))
      .once('error', () => resolve(false));
  });
}

/**
 * Kills ssh if this process receives a stop signal during the login. Otherwise ssh would not notice
 * that this process had died, and would keep prompting.
 */
function killOnSignal({ child, log }: Ssh): () => void {
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
  const stopWatching = () => {
    for (const signal of signals) process.off(signal, onSignal);
  };
  const onSignal = (signal: NodeJS.Signals) => {
    child.kill();
    log?.close();
    stopWatching();
    if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
  };
  for (const signal of signals) process.prependListener(signal, onSignal);
  return stopWatching;
}

/** Reads the relay's greeting, and leaves ssh's stdout paused. */
function readGreeting({ child, exited, log }: Ssh, timeoutMs: number) {
  let timer: Timer | undefined;
  return new Promise<{ greeting: Greeting; rest: Buffer }>((resolve, reject) => {
    const fail = (reason: string) => reject(new CommandError(reason));
    if (timeoutMs > 0)
      timer = after(timeoutMs, () => fail(`login timed out after ${timeoutMs / 1_000} s`));
    let output = Buffer.alloc(0);
    const onData = (chunk: Buffer) => {
      output = Buffer.concat([output, chunk]);
      const found = findGreeting(output);
      if (found === undefined && output.length <= preambleLimitBytes) return;
      child.stdout.pause().off('data', onData);
      if (found === undefined)
        fail('the server printed too much output without starting "tserf relay"');
      else resolve(found);
    };
    child.stdout.on('data', onData);
    child.stdout.once('close', async () => {
      const status = await exited;
      if (status === statuses.sshFailed && log?.saysUnreachable)
        reject(new UnreachableError('the server is unreachable'));
      else fail(exitReason(status, output));
    });
  }).finally(() => timer?.cancel());
}

function exitReason(status: number | string, output: Buffer): string {
  switch (status) {
    case statuses.sshMissing:
      return 'ssh is not installed on this machine (install the OpenSSH client)';
    case statuses.sshFailed:
      return 'ssh could not connect or log in (see its message above)';
    case statuses.commandNotFound:
      return 'tserf is not installed on the server, or not in the PATH of non-interactive logins';
    default: {
      const lastLine = output.toString().trim().split('\n').at(-1)?.slice(-200);
      const detail = lastLine ? `: ${showValue(lastLine)}` : '';
      return `the server did not run "tserf relay" (ssh exited with ${status})${detail}`;
    }
  }
}

function streamOf(ssh: Ssh, start: Buffer): Duplex {
  const { stdin, stdout } = ssh.child;
  const stream = new Duplex({
    read: () => void stdout.resume(),
    write: (chunk, _encoding, done) => void stdin.write(chunk, done),
    destroy: (error, done) => void stop(ssh).then(() => done(error)),
  });
  if (start.length > 0) stream.push(start);
  stdout.on('data', (chunk) => stream.push(chunk) || stdout.pause());
  stdout.once('close', () => stream.push(null));
  return stream;
}

async function stop({ child, exited }: Ssh): Promise<void> {
  child.stdin.destroy();
  child.stdout.removeAllListeners('data').resume();
  const timer = after(exitGraceMs, () => child.kill('SIGKILL'));
  await exited;
  timer.cancel();
  child.stdout.destroy();
}
