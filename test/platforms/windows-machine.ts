import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative, win32 } from 'node:path';
import { npm, pack, withDependencies } from '../../tools/release/npm-packages.mjs';
import { windowsNodePath, winePath, wineServerPath } from '../../tools/test/components.mjs';
import { eventually } from '../harness/eventually.ts';
import type { Finished } from '../harness/processes.ts';

export const isWine = process.platform !== 'win32';

/** This timeout only catches hung tests. */
export const generous = { withinMs: 120_000 };

/**
 * A Windows process. Its output goes to files, because Node.js cannot write to a Unix pipe under
 * Wine.
 */
export class WindowsProcess {
  readonly child: ChildProcess;
  readonly exited: Promise<number>;
  readonly #files: readonly [stdout: string, stderr: string];

  constructor(command: readonly string[], dir: string, env: NodeJS.ProcessEnv, logPrefix: string) {
    const [file = '', ...args] = command;
    this.#files = [`${logPrefix}.out`, `${logPrefix}.err`];
    const outputs = this.#files.map((path) => openSync(path, 'w'));
    this.child = spawn(file, args, { cwd: dir, env, stdio: ['ignore', ...outputs] });
    for (const output of outputs) closeSync(output);
    this.exited = once(this.child, 'exit').then(([code]) => code ?? -1);
  }

  get stdout(): string {
    return readFileSync(this.#files[0], 'utf8');
  }

  async finished(): Promise<Finished> {
    const code = await this.exited;
    return { code, stdout: this.stdout, stderr: readFileSync(this.#files[1], 'utf8') };
  }

  async printed(text: string): Promise<void> {
    await eventually(() => {
      if (!this.stdout.includes(text) && this.child.exitCode === null) throw new Error(this.stdout);
    }, generous);
    if (!this.stdout.includes(text))
      throw new Error(
        `exited without printing '${text}': ${JSON.stringify(await this.finished())}`,
      );
  }

  async kill(): Promise<void> {
    this.child.kill('SIGKILL');
    await this.exited;
  }
}

/**
 * Windows, or a new Wine prefix, with the packed packages installed in a directory whose name has a
 * space.
 */
export class WindowsMachine {
  readonly #temp = realpathSync.native(mkdtempSync(join(tmpdir(), 'tserf-windows-')));
  /** Wine's drive Z is the Unix file system, where `/bin/sh` exists. */
  readonly #drive = isWine ? join(this.#temp, 'wine/drive_c') : this.#temp;
  readonly #project = join(this.#drive, 'my app');
  readonly #cli = join(this.#project, 'node_modules/tserf/bin/tserf.js');
  readonly #processes: WindowsProcess[] = [];
  readonly #env = {
    ...process.env,
    // Debian's Wine 10 aborts with "free(): invalid pointer" if this is set.
    ...(isWine && { TMPDIR: undefined }),
    WINEPREFIX: join(this.#temp, 'wine'),
    WINEDEBUG: '-all',
    // Disable .NET and the browser, whose installers Wine would download, and desktop menu entries.
    WINEDLLOVERRIDES: 'mscoree,mshtml,winemenubuilder.exe=',
    // Put `node` on the PATH, as an installer would.
    WINEPATH: win32.join('Z:', dirname(windowsNodePath)),
  };

  async start(): Promise<void> {
    const dirs = withDependencies('tserf').map(({ dir }) => dir);
    const [tarballs] = await Promise.all([pack(dirs, this.#temp), isWine && this.#bootWine()]);
    this.write('package.json', '{}');
    await npm('install', '--prefer-offline', `--prefix=${this.#project}`, ...tarballs.values());
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.map((each) => each.kill()));
    if (isWine)
      for (const flag of ['--kill', '--wait'])
        spawnSync(wineServerPath, [flag], { env: this.#env });
    rmSync(this.#temp, { recursive: true, force: true, maxRetries: 10 });
  }

  /** Returns the path of a project file as seen by this process. */
  hostPath(name: string): string {
    return join(this.#project, name);
  }

  /** Returns the path of a project file as seen by Windows processes. */
  path(name: string): string {
    return this.#windowsPath(this.hostPath(name));
  }

  /** Writes a project file. Objects are serialized as JSON. */
  write(name: string, content: string | object): void {
    const path = this.hostPath(name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content));
  }

  read(name: string): string {
    return readFileSync(this.hostPath(name), 'utf8');
  }

  /** Starts Node.js in the project's directory. */
  node(...args: readonly string[]): WindowsProcess {
    return this.#start(isWine ? [winePath, windowsNodePath, ...args] : [process.execPath, ...args]);
  }

  startTserf(...args: readonly string[]): WindowsProcess {
    return this.node(this.#windowsPath(this.#cli), ...args);
  }

  tserf(...args: readonly string[]): Promise<Finished> {
    return this.startTserf(...args).finished();
  }

  #windowsPath(path: string): string {
    return isWine ? win32.join('C:\\', relative(this.#drive, path)) : path;
  }

  #start(command: readonly string[], dir = this.#project): WindowsProcess {
    const logPrefix = join(this.#temp, String(this.#processes.length));
    const started = new WindowsProcess(command, dir, this.#env, logPrefix);
    this.#processes.push(started);
    return started;
  }

  async #bootWine(): Promise<void> {
    mkdirSync(this.#env.WINEPREFIX);
    // Otherwise, Wine shuts down whenever no process runs, and takes seconds to start again.
    await this.#start([wineServerPath, '--persistent'], this.#temp).exited;
    const { code, stderr } = await this.#start(
      [winePath, 'winecfg', '-v', 'win10'],
      this.#temp,
    ).finished();
    if (code !== 0) throw new Error(`Wine does not start: ${stderr}`);
  }
}
