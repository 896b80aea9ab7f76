import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect } from 'vitest';
import { skipAptUpdate, startServer, untilBooted } from './debian-servers.ts';
import { inside } from './docker.ts';
import { buildSshImage } from './docker-images.ts';
import { root } from './pages.ts';
import { Running } from './processes.ts';

/** The exit code that a command must have, which may depend on its output. */
export type ExitCode = number | ((output: string) => number);

/**
 * An operator's directory on this machine, with the clone's `tserf`, the SSH key `key`, and an `ssh`
 * that knows the test's servers and logs its command lines to the file `arguments`.
 */
export class Laptop {
  readonly dir = mkdtempSync(join(tmpdir(), 'tserf-laptop-'));

  constructor() {
    const { dir } = this;
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', 'ada', '-f', `${dir}/key`]);
    this.write(
      'ssh-config',
      `IdentityFile ${dir}/key
      IdentitiesOnly yes
      LogLevel ERROR
      UserKnownHostsFile ${dir}/known_hosts
      StrictHostKeyChecking accept-new\n`,
    );
    this.write(
      'bin/ssh',
      `#!/bin/sh\necho "$@" >> ${dir}/arguments\nexec /usr/bin/ssh -F ${dir}/ssh-config "$@"`,
      0o755,
    );
  }

  /**
   * Boots an empty server, as a hosting provider delivers it. The key logs in as root, as `ada`, who
   * may use sudo without a password, and as `bob`, whose password is "sesame".
   */
  async addServer(host: string): Promise<void> {
    startServer(containerOf(host), [`--hostname=${host}`], buildSshImage());
    await untilBooted(containerOf(host));
    const key = readFileSync(join(this.dir, 'key.pub'), 'utf8').trim();
    on(
      host,
      `${skipAptUpdate}
      useradd -m ada; useradd -m -G sudo bob; echo bob:sesame | chpasswd
      echo 'ada ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/ada
      for home in /root /home/*; do mkdir -p $home/.ssh; echo '${key}' > $home/.ssh/authorized_keys; done
      rm /etc/ssh/ssh_host_*; ssh-keygen -A; systemctl restart ssh`,
    );
    this.addHost(host, on(host, 'hostname -i'));
  }

  addHost(host: string, address: string, port = 22): void {
    appendFileSync(
      join(this.dir, 'ssh-config'),
      `Host ${host}\nHostName ${address}\nPort ${port}\n`,
    );
  }

  write(name: string, text: string, mode = 0o644): void {
    mkdirSync(dirname(join(this.dir, name)), { recursive: true });
    writeFileSync(join(this.dir, name), text, { mode });
  }

  /** Starts one command, whose stderr goes to its stdout. */
  start(line: string): Running {
    const env = {
      PATH: `${this.dir}/bin:${root}/node_modules/.bin:${process.env['PATH']}`,
      XDG_CONFIG_HOME: join(this.dir, 'config'),
      TSERF_CLUSTER_FILE: '',
      SSH_AUTH_SOCK: '',
    };
    return new Running('sh', ['-c', `cd ${this.dir}; exec 2>&1 ${line}`], env, 'pipe');
  }

  /** Runs one command, checks its exit code, and resolves to its output. */
  run(line: string, exitCode: ExitCode = 0): Promise<string> {
    return outputOf(this.start(line), exitCode);
  }

  remove(): void {
    rmSync(this.dir, { recursive: true });
  }
}

/** Runs commands as root on a server from `addServer`, and returns their output. */
export function on(host: string, commands: string): string {
  return inside(containerOf(host), `set -e\n${commands}`);
}

export async function outputOf(running: Running, exitCode: ExitCode = 0): Promise<string> {
  const code = await running.exited;
  const expected = typeof exitCode === 'number' ? exitCode : exitCode(running.stdout);
  expect(code, running.stdout).toBe(expected);
  return running.stdout;
}

const containerOf = (host: string) => `setup-${host}-${process.pid}`;
