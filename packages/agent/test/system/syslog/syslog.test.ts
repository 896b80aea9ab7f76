import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { logRecord } from '../../../src/system/log/log-record.js';
import { AgentStartError } from '../../../src/system/start-error.js';
import { Syslog } from '../../../src/system/syslog/syslog.js';
import { eventually } from '../../running.js';

/** On macOS, records go to the system log instead of a socket. */
const isMac = process.platform === 'darwin';

let dir = '';
const cleanups: (() => unknown)[] = [];
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'tserf-syslog-'));
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  await rm(dir, { recursive: true });
});

/**
 * A syslog daemon that listens on a Unix datagram socket, as most do. It is written in Perl because
 * Node.js doesn't support such sockets.
 */
class DatagramDaemon {
  received = '';
  readonly #process: ChildProcess;

  constructor(path: string) {
    const script = `use Socket; socket(S, AF_UNIX, SOCK_DGRAM, 0) or die; bind(S, pack_sockaddr_un($ARGV[0])) or die;
      $| = 1; print "ready\\n"; while (defined recv(S, $b, 65536, 0)) { print "$b\\n"; }`;
    this.#process = spawn('perl', ['-e', script, path], { stdio: ['ignore', 'pipe', 'inherit'] });
    this.#process.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.received += text;
    });
    cleanups.push(() => this.stop());
  }

  async untilReceived(text: string): Promise<void> {
    await eventually(
      () => this.received.includes(text),
      () => `${text} in ${this.received}`,
    );
  }

  async stop(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    const ended = new Promise((resolve) => this.#process.once('close', resolve));
    this.#process.kill('SIGKILL');
    await ended;
  }
}

class StreamDaemon {
  received = '';
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  constructor(path: string, options: { readonly reads: boolean } = { reads: true }) {
    this.#server = createServer((socket) => {
      this.#sockets.add(socket);
      socket.on('error', () => {});
      if (!options.reads) socket.pause();
      else socket.setEncoding('utf8').on('data', (text: string) => (this.received += text));
    });
    this.#server.listen(path);
    cleanups.push(() => this.stop());
  }

  get clients(): number {
    return this.#sockets.size;
  }

  stop(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    return new Promise((resolve) => void this.#server.close(() => resolve()));
  }
}

const open = async (paths: readonly string[], said: string[] = []): Promise<Syslog> => {
  const syslog = await Syslog.open({
    facility: 'DAEMON',
    paths,
    log: (level, text) => said.push(`${level} ${text}`),
  });
  cleanups.push(() => syslog.close());
  return syslog;
};

const record = (text: string) => logRecord('INFO', text, new Date());

describe.skipIf(isMac)('a syslog daemon that expects datagrams', () => {
  test('gets each record with priority and name, without time and level', async () => {
    const daemon = new DatagramDaemon(join(dir, 'log'));
    await daemon.untilReceived('ready');
    const syslog = await open([join(dir, 'missing'), join(dir, 'log')]);

    syslog.write(logRecord('INFO', 'agent: Serf agent starting', new Date()));
    syslog.write(logRecord('ERR', 'agent: two\nlines', new Date()));
    await daemon.untilReceived('lines');

    const tag = `[A-Z][a-z]{2} [ \\d]\\d \\d\\d:\\d\\d:\\d\\d serf\\[${process.pid}\\]: `;
    expect(daemon.received).toMatch(
      new RegExp(
        `^ready\\n<29>${tag}agent: Serf agent starting\\n<27>${tag}agent: two#012lines\\n$`,
      ),
    );
  });

  test('gets the last record before syslog is closed', async () => {
    const daemon = new DatagramDaemon(join(dir, 'log'));
    await daemon.untilReceived('ready');
    const syslog = await open([join(dir, 'log')]);

    syslog.write(record('agent: shutdown complete'));
    await syslog.close();
    await syslog.close();

    await daemon.untilReceived('agent: shutdown complete');
  });
});

describe.skipIf(isMac)('a syslog daemon that expects a stream', () => {
  test('gets each record as a line', async () => {
    const daemon = new StreamDaemon(join(dir, 'log'));
    const syslog = await open([join(dir, 'log')]);

    syslog.write(record('agent: one'));
    syslog.write(record('agent: two'));
    await syslog.close();

    await eventually(() => daemon.received.includes('two'));
    expect(daemon.received).toMatch(/^<29>\w+ .* serf\[\d+\]: agent: one\n<29>.*: agent: two\n$/);
  });

  test('is reconnected after a restart, and gets the number of lost records', async () => {
    const path = join(dir, 'log');
    const daemon = new StreamDaemon(path);
    const said: string[] = [];
    const syslog = await open([path], said);
    await eventually(() => daemon.clients === 1);

    await daemon.stop();
    const isNoticed = () => {
      syslog.write(record('agent: lost'));
      return said.length === 1;
    };
    await eventually(isNoticed);
    isNoticed();
    const next = new StreamDaemon(path);
    await eventually(() => next.clients === 1);
    await eventually(() => {
      syslog.write(record('agent: back'));
      return next.received.includes('agent: back');
    });

    expect(said[0]).toMatch(/^WARN agent: syslog is unavailable, dropping records: /);
    expect(next.received).toMatch(/\d+ log records were lost because the syslog daemon did not/);
    expect(next.received).not.toContain('agent: lost');
  });

  test('that reads nothing loses records, but does not use memory or delay the agent', async () => {
    new StreamDaemon(join(dir, 'log'), { reads: false });
    const syslog = await open([join(dir, 'log')]);
    const before = process.memoryUsage().rss;

    for (let count = 0; count < 20_000; count += 1) syslog.write(record('x'.repeat(5_000)));

    expect(process.memoryUsage().rss - before).toBeLessThan(80 * 2 ** 20);
  });
});

test.skipIf(isMac)("without a daemon, startup fails with Serf's message and a remedy", async () => {
  const error = await Syslog.open({
    facility: 'LOCAL0',
    paths: [join(dir, 'a'), join(dir, 'b')],
    log: () => {},
  }).catch((reason: unknown) => reason);

  expect(error).toBeInstanceOf(AgentStartError);
  expect(String(error)).toMatch(
    /Syslog setup failed: Unix syslog delivery error \(no daemon is listening at .*: start one/,
  );
});

describe('with a logger that has only the POSIX options, as on macOS and Alpine', () => {
  /** Installs a `logger` that runs `script` unless it gets a long option. */
  async function installLogger(script: string): Promise<void> {
    const refusal = 'case $1 in --*) echo "logger: illegal option" >&2; exit 1;; esac';
    await writeFile(join(dir, 'logger'), `#!/bin/sh\n${refusal}\n${script}\n`, { mode: 0o755 });
    vi.stubEnv('PATH', `${dir}:${process.env['PATH']}`);
    cleanups.push(() => vi.unstubAllEnvs());
    new StreamDaemon(join(dir, 'log'));
  }

  test('each record arrives with its facility and severity', async () => {
    await installLogger(`cat >"${dir}/$*"`);
    const syslog = await open([join(dir, 'log')]);

    syslog.write(record('agent: one'));
    syslog.write(logRecord('ERR', 'agent: two\nlines', new Date()));
    syslog.write(record('agent: three'));

    const received = (priority: string) => () =>
      readFile(join(dir, `-t serf -p ${priority}`), 'utf8');
    await expect.poll(received('daemon.notice')).toBe('agent: one\nagent: three\n');
    await expect.poll(received('daemon.err')).toBe('agent: two#012lines\n');
  });

  test('its failure is logged', async () => {
    await installLogger('echo "out of order" >&2');
    const said: string[] = [];
    const syslog = await open([join(dir, 'log')], said);

    syslog.write(record('agent: lost'));

    await expect
      .poll(() => said)
      .toEqual(['WARN agent: syslog is unavailable, dropping records: out of order']);
  });
});
