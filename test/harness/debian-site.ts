import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import {
  ofThisRun,
  removeServers,
  skipAptUpdate,
  startServer,
  untilBooted,
} from './debian-servers.ts';
import { docker } from './docker.ts';
import { buildGuideImage } from './docker-images.ts';
import { blocksOf, root } from './pages.ts';
import { Running } from './processes.ts';

/** The machines in the guides, with the last octet of their addresses. */
const hosts = {
  balancer: 5,
  db: 6,
  ci: 7,
  laptop: 8,
  'web-1': 11,
  'web-2': 12,
  'web-3': 13,
  'web-4': 14,
};

/** A console first loads its app, which is slow while several sites share two cores. */
const promptLimitMs = 300_000;

export type Machine = keyof typeof hosts;

/** A shell block of a page. */
export interface Step {
  readonly commands: string;
  /** Lines that the page shows as its output. */
  readonly shown: readonly string[];
}

/** An interactive prompt and the reader's response. */
export type Answer = readonly [question: RegExp, text: string];

/** What a site's machines start with. */
export interface Platform {
  readonly image: string;
  /** Read-only mounts, as `HOST_PATH:PATH`. */
  readonly volumes: readonly string[];
}

export const siteName = 'notes.example.com';

const wheels = join(root, '.cache/wheels');

/**
 * Debian servers on a private network, where the guides' commands work without internet access.
 * Call `buildRelease` first.
 */
export class Site {
  /** Substitutions applied to a page's commands before they run. */
  readonly replacements = new Map([
    ['./tserf-x64.deb', `/dist/tserf-${process.arch}.deb`],
    ['apt-get update && ', ''],
  ]);
  readonly #network = `guides-${process.pid}`;
  readonly #prefix = createNetwork(this.#network);
  readonly #platform: Platform;
  readonly #proxy: Machine;

  /** @param proxy The machine that `siteName` resolves to. */
  constructor(platform = guidePlatform(), proxy: Machine = 'balancer') {
    this.#proxy = proxy;
    this.#platform = platform;
    this.replacements.set('10.0.0.', this.#prefix);
  }

  container(machine: Machine): string {
    return `${machine}-${process.pid}`;
  }

  address(machine: Machine): string {
    return `${this.#prefix}${hosts[machine]}`;
  }

  /** Starts new machines, and resolves when they have booted. */
  async add(...machines: readonly Machine[]): Promise<void> {
    for (const machine of machines) {
      const options = [
        `--hostname=${machine}`,
        `--network=${this.#network}`,
        `--ip=${this.address(machine)}`,
        `--add-host=${siteName}:${this.address(this.#proxy)}`,
        `--volume=${wheels}:/opt/wheels:ro`,
        `--volume=${join(root, 'examples')}:/opt/examples:ro`,
        ...this.#platform.volumes.map((volume) => `--volume=${volume}:ro`),
        '--workdir=/root',
        '--env=DEBIAN_FRONTEND=noninteractive',
      ];
      startServer(this.container(machine), options, this.#platform.image);
    }
    for (const machine of machines) {
      await untilBooted(this.container(machine));
      await this.run(
        machine,
        `printf '[global]\\nno-index = yes\\nfind-links = /opt/wheels\\n' > /etc/pip.conf
        cp -r /opt/examples/notes .`,
      );
    }
  }

  /** Starts a server as a hosting provider delivers it: with sshd and the laptop's key. */
  async addSshServer(server: Machine): Promise<void> {
    await this.add(server);
    await this.run(
      server,
      `apt-get install -y openssh-server
      mkdir -p .ssh
      echo '${await this.run('laptop', 'cat .ssh/id_ed25519.pub')}' > .ssh/authorized_keys
      ${skipAptUpdate}`,
    );
  }

  /**
   * Runs commands as root, and resolves to their stdout and stderr. With `answers`, they run in a
   * terminal.
   *
   * @throws If one of the commands fails.
   */
  async run(machine: Machine, commands: string, answers: readonly Answer[] = []): Promise<string> {
    const script = `exec 2>&1; set -e\n${this.#replace(commands)}`;
    const shell =
      answers.length === 0
        ? [this.container(machine), 'bash', '-c', script]
        : ['--interactive', this.container(machine), 'script', '-qec', script, '/dev/null'];
    const running = new Running('docker', ['exec', ...shell], {}, 'pipe');
    for (const [question, text] of answers) {
      await running.printed(question, promptLimitMs);
      running.child.stdin?.write(`${this.#replace(text)}\n`);
    }
    const code = await running.exited;
    const output = (running.stdout + running.stderr).trim();
    if (code !== 0) throw new Error(`exit code ${code} on ${machine}:\n${commands}\n${output}`);
    return output;
  }

  /** Runs a step, and checks that it prints what the page shows. */
  async follow(machine: Machine, step: Step, answers?: readonly Answer[]): Promise<string> {
    const output = await this.run(machine, step.commands, answers);
    for (const line of step.shown) expect(words(output)).toContain(words(this.#replace(line)));
    return output;
  }

  remove(): void {
    removeServers();
    docker('network', 'rm', this.#network);
  }

  #replace(text: string): string {
    return [...this.replacements].reduce((all, [from, to]) => all.replaceAll(from, to), text);
  }
}

/** Returns the shell blocks in a section of a page. */
export function stepsOf(page: string, heading: string): Step[] {
  const blocks = blocksOf(page).filter((block) => block.heading === heading);
  const steps = blocks.flatMap(({ language, text }, index) => {
    const next = blocks[index + 1];
    const shown = next?.language === '' ? next.text.trim().split('\n') : [];
    return language === 'sh' ? [{ commands: text, shown }] : [];
  });
  expect(steps, `${page}: ${heading}`).not.toEqual([]);
  return steps;
}

/** Downloads the packages in a requirements file, so that pip finds them on the machines. */
export function downloadWheels(requirements: string, pythonVersion: string): void {
  const hash = createHash('sha256').update(readFileSync(requirements)).digest('hex');
  const stamp = join(wheels, `${pythonVersion}-${hash}.stamp`);
  if (existsSync(stamp)) return;
  const options = [
    '--quiet',
    '--only-binary=:all:',
    `--python-version=${pythonVersion}`,
    `--dest=${wheels}`,
  ];
  const download = ['python3', '-m', 'pip', 'download', `--requirement=${requirements}`];
  execFileSync('flock', [`${wheels}.lock`, ...download, ...options]);
  writeFileSync(stamp, '');
}

export function guidePlatform(): Platform {
  downloadWheels(join(root, 'examples/notes/requirements.txt'), '3.11');
  return { image: buildGuideImage(), volumes: [] };
}

/**
 * Creates a network on the first free subnet, so that several sites can run concurrently. Returns
 * the subnet's first three octets.
 */
function createNetwork(name: string): string {
  for (let third = 1; ; third++) {
    try {
      docker('network', 'create', ofThisRun, `--subnet=10.0.${third}.0/24`, name);
      return `10.0.${third}.`;
    } catch (error) {
      if (third === 255 || !String(error).includes('overlaps')) throw error;
    }
  }
}

const words = (text: string) => text.replace(/\s+/g, ' ');
