// Machines that exist only on this computer. Each has its own loopback address (on a Mac, its own ports) and a directory as
// its disk, so the examples use the files and commands of real machines. Everything is gone when an example exits.
import { spawn } from 'node:child_process';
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

/** These machines have no systemd, so `tserf unit VERB NAME` runs the machine's own command `unit-VERB NAME`. */
const tserfWithoutSystemd = `#!/bin/sh
[ "$1" != unit ] || exec "unit-$2" "$3"
exec '${join(root, 'node_modules/.bin/tserf')}' "$@"
`;

const network = await claimNetwork();
checkNeeds(basename(example), !network.isShared);

// The temporary directory of macOS leaves no room for the path of a Unix socket.
const tempDir = fs.realpathSync(tmpdir().length > 45 ? '/tmp' : tmpdir());
const disks = fs.mkdtempSync(join(tempDir, 'tserf-'));
const running = new Set();

process.on('exit', () => {
  for (const child of running) kill(child);
  fs.rmSync(disks, { recursive: true, force: true });
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));

export class Machine {
  #programs = new Set();
  /** The address in the files, such as 10.0.0.5. */
  #nominalAddress;

  constructor(name, address) {
    this.name = name;
    this.disk = join(disks, name);
    for (const folder of ['bin', 'srv']) fs.mkdirSync(join(this.disk, folder), { recursive: true });
    fs.symlinkSync(join(root, 'node_modules'), join(this.disk, 'srv/node_modules'));
    fs.writeFileSync(join(this.disk, 'bin/tserf'), tserfWithoutSystemd, { mode: 0o755 });
    this.#nominalAddress = address;
    this.address = network.host(address);
    this.environment = {
      ...process.env,
      PATH: [join(this.disk, 'bin'), programs].join(delimiter),
      SERF_RPC_ADDR: `${this.address}:${this.port(7373)}`,
      HOST: this.address,
      PORT: String(this.port(8080)),
    };
  }

  /** What a port of this machine is on this computer. */
  port(number) {
    return network.port(this.#nominalAddress, number);
  }

  /** Replaces the addresses and paths in a text by those on this computer, and creates the folders of the paths. */
  translate(text) {
    const paths = /(?<![\w./])\/(etc|run|srv|var)\/[\w./-]*/g;
    return network
      .toLocal(text.replaceAll('127.0.0.1', this.#nominalAddress))
      .replace(paths, (path) => {
        fs.mkdirSync(dirname(join(this.disk, `${path}x`)), { recursive: true });
        return join(this.disk, path);
      });
  }

  /** Copies a file of the example to a path on this machine. */
  copy(file, path = `/srv/${file}`) {
    this.write(path, fs.readFileSync(join(example, file), 'utf8'));
  }

  write(path, text) {
    fs.writeFileSync(this.translate(path), this.translate(text));
  }

  /** Lets a command do something else on this machine, such as `systemctl`, which would concern the whole computer. */
  replaceCommand(name, line) {
    const file = join(this.disk, 'bin', name);
    const text = `#!/bin/sh\nPATH='${programs}'\n${this.translate(line)}\n`;
    fs.writeFileSync(file, text, { mode: 0o755 });
  }

  /**
   * Starts an agent with a configuration file of the example, which `adapt` may change. Resolves to its `log` when it has joined the
   * others. It tries again after a failure: with this profile, connections have one second, which a busy computer may exceed.
   */
  async agent(file, adapt = (text) => text) {
    const text = fs.readFileSync(join(example, file), 'utf8');
    fs.writeFileSync(this.translate('/etc/tserf/agent.yaml'), adapt(this.translate(text)));
    const flags = `-node=${this.name} -bind=127.0.0.1:7946 -rpc-addr=127.0.0.1:7373`;
    const folders = '-config-dir=/etc/tserf -data-dir=/var/lib/tserf';
    const agent = `tserf agent ${folders} ${flags} -profile=local`;
    const log = this.start(`until ${agent}; do sleep 1; done`);
    await until(`the agent of ${this.name} runs`, () => /Log data will now stream/.test(log()));
    return log;
  }

  /** Starts a program in the background. Returns a function that reads what it has printed. */
  start(line) {
    const file = join(this.disk, `${line.replaceAll(/\W+/g, '-').slice(0, 40)}.log`);
    const output = fs.openSync(file, 'a');
    const child = this.#spawn(this.translate(line), output);
    fs.closeSync(output);
    child.log = () => fs.readFileSync(file, 'utf8');
    this.#programs.add(child);
    child.once('exit', (code) => {
      if (this.#programs.delete(child) && code) fail(`'${line}' of ${this.name} has failed`, child);
    });
    return child.log;
  }

  /** Runs a command in the folder /srv of this machine, and prints it with its output. */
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
      detached: true, // a process group of its own: Ctrl-C ends the example, which ends the group
    });
    running.add(child);
    child.once('exit', () => running.delete(child));
    return child;
  }

  /** Keeps a program running, which `tserf unit restart NAME` restarts. `tserf unit log NAME` shows its last output. */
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

  /** Ends all programs of this machine at once, as a power failure does. */
  crash() {
    for (const child of this.#programs) kill(child);
    this.#programs.clear();
  }
}

function kill(child) {
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch (error) {
    // macOS answers EPERM for a group of zombies.
    if (error.code !== 'ESRCH' && error.code !== 'EPERM') throw error;
  }
}

/** Waits until `check` returns something true, and returns it. */
export async function until(what, check) {
  for (const deadline = Date.now() + 60_000; Date.now() < deadline; await sleep(50)) {
    const result = await check();
    if (result) return result;
  }
  return fail(`Expected within a minute: ${what}`);
}

/** Ends the example with a message, below the last lines of the programs that run or have `failed`. */
function fail(message, failed) {
  for (const child of [...running, failed]) console.error(child?.log?.().slice(-1_000) ?? '');
  console.error(`\n${message}`);
  process.exit(1);
}
