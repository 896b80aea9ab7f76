import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

/** A temporary directory in which a test lays out packages. All paths are relative to it. */
export class Installation {
  readonly root = realpathSync(mkdtempSync(join(tmpdir(), 'tserf-discovery-')));

  write(path: string, content: string | object): void {
    const text = typeof content === 'string' ? content : JSON.stringify(content);
    writeFileSync(this.#prepare(path), text);
  }

  link(path: string, target: string): void {
    symlinkSync(join(this.root, target), this.#prepare(path));
  }

  /** Writes the manifest of `tserf`, and returns the package's directory. */
  addCli(dir: string): string {
    this.write(`${dir}/package.json`, {
      name: 'tserf',
      type: 'module',
      dependencies: { '@tserf/handlers': '*' },
      peerDependencies: { '@tserf/docker-tools': '*' },
    });
    return join(this.root, dir);
  }

  /** Writes a package whose commands all come from one module. */
  addPackage(dir: string, names: readonly string[], source = ''): void {
    const commands = names.map((name) => [name, { summary: `Runs ${name}`, export: './commands' }]);
    this.write(`${dir}/package.json`, {
      type: 'module',
      exports: { './commands': { import: './commands.js' } },
      tserf: { commands: Object.fromEntries(commands) },
    });
    this.write(`${dir}/commands.js`, source);
  }

  remove(): void {
    rmSync(this.root, { recursive: true, force: true });
  }

  #prepare(path: string): string {
    const file = join(this.root, path);
    mkdirSync(dirname(file), { recursive: true });
    return file;
  }
}
