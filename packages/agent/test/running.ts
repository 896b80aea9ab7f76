import { EventEmitter } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { AgentFlags } from '../src/main/config/flags.js';
import { runAgent } from '../src/main/run-agent.js';
import type { AgentSignal } from '../src/main/signals.js';

/**
 * An agent that runs like `tserf agent`, but in this process. Tests read its output and send it
 * signals.
 */
export class RunningAgent {
  readonly exitCode: Promise<number>;
  stdout = '';
  stderr = '';
  readonly #signals = new EventEmitter();

  constructor(flags: AgentFlags) {
    this.exitCode = runAgent({
      flags,
      // Filter out the event loop warning, which can appear between any two lines on a busy
      // machine.
      stdout: {
        write: (text) => (this.stdout += text.replace(/.*event loop was blocked.*\n/g, '')),
      },
      stderr: { write: (text) => (this.stderr += text) },
      signals: this.#signals,
    });
  }

  signal(name: AgentSignal | 'SIGUSR1'): void {
    this.#signals.emit(name);
  }

  /** How many signals still have listeners. */
  get listeners(): number {
    return this.#signals.eventNames().length;
  }

  async until(text: string): Promise<void> {
    await eventually(
      () => this.stdout.includes(text),
      () => `${text} in:\n${this.stdout}`,
    );
  }
}

/** Returns flags for an agent on loopback with free ports. */
export const local = (node: string): AgentFlags & { node: string } => ({
  node,
  bind: '127.0.0.1:0',
  'rpc-addr': '127.0.0.1:0',
  profile: 'local',
});

/** The end of the banner. */
export const streaming = '==> Log data will now stream in as it occurs:\n\n';

/** All test files in a worker share this module, and therefore this directory. */
let dir: string | undefined;
let files = 0;
process.once('exit', () => dir && rmSync(dir, { recursive: true }));

/** Writes a configuration file with this content, and returns flags that refer to it. */
export function configured(kind: 'json' | 'yaml', text: string): AgentFlags {
  dir ??= mkdtempSync(join(tmpdir(), 'tserf-agent-'));
  const path = join(dir, `${++files}.${kind}`);
  writeFileSync(path, text);
  return { configPaths: [path] };
}

export async function eventually(
  holds: () => boolean | Promise<boolean>,
  what: () => string = () => 'it',
): Promise<void> {
  const limitMs = performance.now() + 50_000;
  while (!(await holds())) {
    if (performance.now() > limitMs) throw new Error(`timed out: ${what()}`);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

/** Starts a listener that accepts connections but never responds. */
export async function silentListener(): Promise<AsyncDisposable & { readonly port: number }> {
  const sockets = new Set<{ destroy(): void }>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => {});
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  return {
    port: typeof address === 'object' && address !== null ? address.port : 0,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

/**
 * Whether a process is running. A process that has exited but has not been reaped yet (a zombie)
 * doesn't count.
 */
export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    // Systems without /proc, such as macOS, have an init process that reaps orphans immediately.
    if (!existsSync(`/proc/${process.pid}`)) return true;
    return !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
  } catch {
    return false;
  }
}
