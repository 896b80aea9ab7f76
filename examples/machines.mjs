// Simulates machines on this computer. Each has its own loopback address (on macOS, its own ports)
// and a directory as its disk, so the examples can use the same files and commands as real
// machines. Everything is cleaned up when an example exits.
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, delimiter, dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { checkNeeds } from './needs.mjs';
import { claimNetwork } from './network.mjs';

const example = dirname(process.argv[1]);
const root = fileURLToPath(new URL('..', import.meta.url));
const programs = [
  dirname(process.execPath),
  join(root, 'node_modules/.bin'),
  process.env.PATH,
  '/usr/sbin',
].join(delimiter);
let tserf = join(root, 'node_modules/.bin/tserf');

/**
 * These machines have no systemd, so `tserf unit VERB NAME` runs the machine's own command
 * `unit-VERB NAME`.
 */
const tserfWithoutSystemd = () => `#!/bin/sh
[ "$1" != unit ] || exec "unit-$2" "$3"
exec '${tserf}' "$@"
`;

const network = await claimNetwork();
checkNeeds(basename(example), !network.isShared);

// On macOS, the temporary directory's path is too long to hold a Unix socket.
const tempDir = fs.realpathSync(tmpdir().length > 45 ? '/tmp' : tmpdir());
const disks = fs.mkdtempSync(join(tempDir, 'tserf-'));
const running = new Set();
const gossipKey = randomBytes(32).toString('base64');

process.on('exit', () => {
  for (const child of running) kill(child);
  fs.rmSync(disks, { recursive: true, force: true });
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));

/**
 * Installs the example's own package next to tserf, for the machines that are created afterward.
 * They get a copy of the CLI, so that the package adds no command to the clone's.
 */
export function installExample(name) {
  const cli = join(disks, 'node_modules/tserf');
  for (const part of ['package.json', 'bin', 'dist'])
    fs.cpSync(join(root, 'packages/cli', part), join(cli, part), { recursive: true });
  fs.symlinkSync(join(root, 'node_modules'), join(cli, 'node_modules'));
  fs.symlinkSync(example, join(disks, 'node_modules', name));
  tserf = join(cli, 'bin/tserf.js');
}

export class Machine {
  #programs = new Set();
  /** The address used in the example's files, such as 10.0.0.5. */
  #nominalAddress;

  constructor(name, address) {
    this.name = name;
    this.disk = join(disks, name);
    for (const dir of ['bin', 'srv']) fs.mkdirSync(join(this.disk, dir), { recursive: true });
    fs.symlinkSync(join(root, 'node_modules'), join(this.disk, 'srv/node_modules'));
    fs.writeFileSync(join(this.disk, 'bin/tserf'), tserfWithoutSystemd(), { mode: 0o755 });
    this.#nominalAddress = address;
    this.address = network.host(address);
    this.environment = {
      ...process.env,
      PATH: [join(this.disk, 'bin'), programs].join(delimiter),
      SERF_RPC_ADDR: `${this.address}:${this.port(7373)}`,
      HOST: this.address,
      PORT: String(this.port(8080)),
      CLUSTER_KEY: gossipKey,
    };
    const keyring = this.translate('/var/lib/tserf/keyring');
    fs.writeFileSync(keyring, JSON.stringify([gossipKey]), { mode: 0o600 });
  }

  /** Maps one of this machine's ports to the real port on this computer. */
  port(number) {
    return network.port(this.#nominalAddress, number);
  }

  /**
   * Rewrites the addresses and paths in `text` to their local equivalents, and creates the parent
   * directories.
   */
  translate(text) {
    const paths = /(?<![\w./])\/(etc|run|srv|var)\/[\w./-]*/g;
    return network
      .toLocal(text.replaceAll('127.0.0.1', this.#nominalAddress))
      .replace(paths, (path) => {
        fs.mkdirSync(dirname(join(this.disk, `${path}x`)), { recursive: true });
        return join(this.disk, path);
      });
  }

  /** Copies one of the example's files to a path on this machine. */
  copy(file, path = `/srv/${file}`) {
    this.write(path, fs.readFileSync(join(example, file), 'utf8'));
  }

  write(path, text) {
    fs.writeFileSync(this.translate(path), this.translate(text));
  }

  /**
   * Overrides a command on this machine, such as `systemctl`, which would otherwise affect the
   * whole computer.
   */
  replaceCommand(name, line) {
    const file = join(this.disk, 'bin', name);
    const text = `#!/bin/sh\nPATH='${programs}'\n${this.translate(line)}\n`;
    fs.writeFileSync(file, text, { mode: 0o755 });
  }

  /**
   * Starts an agent with one of the example's configuration files, optionally modified by `adapt`.
   * Resolves to its `log` once it has joined. A failed start is retried, because the local profile
   * has a connection timeout of one second, which a busy computer may exceed.
   */
  async agent(file, adapt = (text) => text) {
    const text = fs.readFileSync(join(example, file), 'utf8');
    fs.writeFileSync(this.translate('/etc/tserf/agent.yaml'), adapt(this.translate(text)));
    const flags = `-node=${this.name} -bind=127.0.0.1:7946 -rpc-addr=127.0.0.1:7373`;
    const dirFlags = '-config-dir=/etc/tserf -data-dir=/var/lib/tserf';
    const agent = `tserf agent ${dirFlags} ${flags} -profile=local`;
    const log = this.start(`until ${agent}; do sleep 1; done`);
    await until(`the agent on ${this.name} is running`, () =>
      /Log data will now stream/.test(log()),
    );
    return log;
  }

  /** Starts a command in the background. Returns a function that reads its output so far. */
  start(line) {
    const file = join(this.disk, `${line.replaceAll(/\W+/g, '-').slice(0, 40)}.log`);
    const output = fs.openSync(file, 'a');
    const child = this.#spawn(this.translate(line), output);
    fs.closeSync(output);
    child.log = () => fs.readFileSync(file, 'utf8');
    this.#programs.add(child);
    child.once('exit', (code) => {
      if (this.#programs.delete(child) && code) fail(`'${line}' failed on ${this.name}`, child);
    });
    return child.log;
  }

  /** Runs a command in this machine's /srv directory, and prints it with its output. */
  async run(line) {
    console.log(`\n${this.name}$ ${line}`);
    for await (const each of this.#linesOf(`{ ${line}; } 2>&1`)) console.log(each);
  }

  /** Runs a command without printing it, and resolves to its output. */
  async read(line) {
    const lines = [];
    for await (const each of this.#linesOf(line)) lines.push(each);
    return lines.join('\n');
  }

  async *#linesOf(line) {
    const { stdout } = this.#spawn(network.toLocal(line), 'pipe');
    const paths = new RegExp(`${disks}/[\\w-]+`, 'g');
    for await (const each of createInterface(stdout)) {
      yield network.fromLocal(each.replace(paths, ''));
    }
  }

  #spawn(line, output) {
    const child = spawn(line, {
      cwd: join(this.disk, 'srv'),
      env: this.environment,
      shell: true,
      stdio: ['ignore', output, output === 'pipe' ? 'ignore' : output],
      detached: true, // Use a separate process group, which the example kills when it exits.
    });
    running.add(child);
    child.once('exit', () => running.delete(child));
    return child;
  }

  /**
   * Keeps a process running. `tserf unit restart NAME` restarts it, and `tserf unit log NAME` shows
   * its recent output.
   */
  service(name, line) {
    this.start(
      `while :; do ${line} >> /run/${name}.log 2>&1 & echo $! > /run/${name}.pid; wait; sleep 0.2; done`,
    );
    const restart = 'pid=$(cat /run/$1.pid); while kill $pid 2> /dev/null; do sleep 0.1; done';
    this.replaceCommand('unit-restart', restart);
    this.replaceCommand('unit-log', 'tail -n 20 /run/$1.log');
  }

  /** Starts nginx with the files in /etc/nginx/conf.d. */
  startNginx() {
    const http = 'http { access_log off; include /etc/nginx/conf.d/*.conf; }';
    this.write('/etc/nginx/nginx.conf', `pid /run/nginx.pid; error_log stderr; events {} ${http}`);
    this.replaceCommand('nginx', 'exec nginx -c /etc/nginx/nginx.conf "$@"');
    this.replaceCommand('unit-reload', 'exec nginx -c /etc/nginx/nginx.conf -s reload');
    this.start(`nginx -g 'daemon off;'`);
  }

  /** Kills all of this machine's processes, like a power failure. */
  crash() {
    for (const child of this.#programs) kill(child);
    this.#programs.clear();
  }
}

function kill(child) {
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch (error) {
    // macOS returns EPERM for a group of zombies.
    if (error.code !== 'ESRCH' && error.code !== 'EPERM') throw error;
  }
}

/** Polls until `check` returns a truthy value, and returns that value. */
export async function until(what, check) {
  for (const deadline = Date.now() + 60_000; Date.now() < deadline; await sleep(50)) {
    const result = await check();
    if (result) return result;
  }
  return fail(`Timed out waiting until: ${what}`);
}

/**
 * Exits with an error message, after printing the recent output of the running processes and of
 * `failed`.
 */
function fail(message, failed) {
  for (const child of [...running, failed]) console.error(child?.log?.().slice(-1_000) ?? '');
  console.error(`\n${message}`);
  process.exit(1);
}
