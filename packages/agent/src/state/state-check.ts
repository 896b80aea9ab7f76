import { systemErrorText } from '@tserf/core/internal';
import { decode, type StateFormat } from './format.js';
import type { StateDirectory } from './state-directory.js';
import type { StateFile } from './state-file.js';
import { StateFiles } from './state-files.js';
import { diskStorage, type StateStorage } from './storage.js';

/** What a check has found in `data_dir`. Each entry is one line. */
export interface StateFindings {
  /** Intact state that this version can't use. */
  readonly problems: string[];
  /** Damage, and what this version would discard or ignore. */
  readonly warnings: string[];
  /** What was not checked, and why. */
  readonly notes: string[];
}

/** Options for checking a state file. */
export interface CheckedFileOptions {
  /** The file is a cache, but no other node may be able to replace it. It is checked like a record. */
  readonly mayBeOnlyCopy?: boolean;
}

/** The packages' scripts recognize such a note by its first words. */
export function uncheckedNote(path: string, reason: string): string {
  return `the state in ${path} was not checked: ${reason}`;
}

export function unchecked(path: string, reason: string): StateFindings {
  return { problems: [], warnings: [], notes: [uncheckedNote(path, reason)] };
}

const refuseChange = () => Promise.reject(new Error('a check cannot change state files'));

const readOnlyStorage: StateStorage = { ...diskStorage, write: refuseChange, keep: refuseChange };

/** Opens state files without changing them, and records which ones this version can't use. */
export class StateCheck {
  readonly findings: StateFindings = { problems: [], warnings: [], notes: [] };
  readonly #files = new StateFiles({ warn() {}, logError() {} }, readOnlyStorage);

  async open<Value>(
    path: string,
    format: StateFormat<Value>,
    { mayBeOnlyCopy = false }: CheckedFileOptions = {},
  ): Promise<StateFile<Value>> {
    await this.#judge(path, format, mayBeOnlyCopy);
    return this.#files.open(path, format);
  }

  /** @throws {StateFileError} If the directory can't be listed. */
  async openDirectory<Value>(
    dir: string,
    format: StateFormat<Value>,
  ): Promise<StateDirectory<Value>> {
    const directory = await this.#files.openDirectory(dir, format);
    for (const { path } of directory.files) await this.#judge(path, format, false);
    return directory;
  }

  async #judge<Value>(path: string, format: StateFormat<Value>, mayBeOnlyCopy: boolean) {
    const { problems, warnings, notes } = this.findings;
    const text = await diskStorage.read(path).catch((error) => {
      notes.push(uncheckedNote(path, systemErrorText(error)));
      return undefined;
    });
    const { damage, isIntact, newer } = decode(format, text);
    if (newer !== undefined && newer.data.unreadableCount > 0)
      warnings.push(
        `${path}: it has entries from tserf ${newer.tserf} that this version keeps but cannot use`,
      );
    if (damage === undefined) return;
    if (isIntact && (format.kind === 'record' || mayBeOnlyCopy))
      problems.push(`${path}: this version cannot use it: ${damage} (${intactRemedy})`);
    else if (format.kind === 'cache')
      warnings.push(`${path}: ${damage} (the agent will rebuild it, and keep a copy)`);
    else warnings.push(`${path}: ${damage} (it is damaged, so restore it from a backup)`);
  }
}

const intactRemedy =
  'keep the file, and stay with the version that wrote it; if that cannot read it either, it is damaged, so first do what "tserf status" advises';
