import { chmod, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { removeDir, runCommand, shellWord } from '@tserf/agent/plugin';
import type { Spec, StepContext } from '@tserf/rollout';
import { describeDamage } from '../app/file-release.js';
import { linkSharedScript } from '../app/shared-dirs.js';
import type { AppUnits } from './units.js';

/**
 * Lists the current directory's types, modes and link targets, followed by each file's hash. Skips
 * Python's bytecode cache, which can change at any time.
 */
const inventoryFunction = `inventory() {
  find . -name __pycache__ -prune -o -printf '%y%m%l\\t%P\\n'
  find . -name __pycache__ -prune -o -type f -printf '%P\\0' | xargs -0 -r sha256sum -- | sed 's/  /\\t/'
}`;

/**
 * Makes directories writable before deleting them, because tools such as Go make theirs read-only.
 */
const deleteFunction = `delete() {
  if [ -d "$1" ] && [ ! -L "$1" ]; then chmod -R u+rwX "$1" || true; fi
  rm -rf "$1"
}`;

/**
 * Makes the staged files readable, because the app's user could not copy files that only the agent
 * can read. The affected files are listed in `modes/MODE`, so that the job can restore their modes.
 */
const openScript = `set -e
mkdir -m 755 modes
cd files
for mode in $(find . ! -type l \\( ! -perm -444 -o -type d ! -perm -555 \\) -printf '%m\\n' | sort -u); do
  find . ! -type l -perm "$mode" -print0 >"../modes/$mode"
  chmod 644 "../modes/$mode"
  xargs -0 chmod a+rX <"../modes/$mode"
done`;

/** A signal that never aborts, for jobs that should stop only on timeout. */
const noSignal = new AbortController().signal;

/**
 * Installs, verifies and deletes a supervised app's releases, in jobs that run as the app's user.
 * Next to each release is an inventory of its files, taken after the build. The running app cannot
 * write to the release or the inventory, so any later difference counts as damage.
 */
export class ReleaseJobs {
  readonly #units: AppUnits;
  readonly #timeoutMs: number;

  constructor(units: AppUnits, timeoutMs: number) {
    this.#units = units;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Copies a release to its final location before it is built, because a build may embed absolute
   * paths. An existing directory is moved aside.
   */
  async copy(spec: Spec, shared: readonly string[], step: StepContext): Promise<void> {
    const { enter, signal } = step;
    const staging = join(this.#units.controlDir, 'incoming');
    const files = await step.fetchFiles();
    enter('installing');
    await removeDir(staging);
    try {
      const onProgress = (fraction: number) => enter(`installing ${Math.floor(100 * fraction)} %`);
      // The staging directory inherits the app's group and is closed to all other users. The same
      // holds for the copy that the job makes.
      await mkdir(staging);
      await chmod(staging, 0o750);
      await files.install(join(staging, 'files'), { modifiedMs: spec.atMs, signal, onProgress });
      const options = { dir: staging, signal, timeoutMs: this.#timeoutMs };
      await runCommand(openScript, { ...options, name: 'staging the release' });
      const script = `delete "$aside"
delete "$draft"
trap 'delete "$draft"' EXIT
cp -RP --preserve=mode,timestamps --reflink=auto ${shellWord(staging)} "$draft"
cd "$draft/files"
for list in ../modes/*; do
  [ ! -e "$list" ] || xargs -0 chmod "\${list##*/}" <"$list"
done
[ ! -e "$release" ] || mv -T "$release" "$aside"
mv -T "$draft/files" "$release"
cd "$release"
${linkSharedScript(this.#units.sharedDir, shared)}`;
      await this.#run('installing the release', spec.version, script, signal);
    } finally {
      await removeDir(staging);
    }
  }

  /** Takes the inventory, and syncs the release to disk. */
  async seal(version: string, signal: AbortSignal): Promise<void> {
    await this.#run('syncing the release', version, 'seal\ndelete "$aside"', signal);
  }

  /** Restores the directory that `copy` moved aside. */
  async restore(version: string): Promise<void> {
    const script = 'if [ -e "$aside" ]; then delete "$release"; mv -T "$aside" "$release"; fi';
    await this.#run('restoring the release', version, script, noSignal);
  }

  /** Adds links for directories that were added to `shared` after the release was installed. */
  async link(version: string, shared: readonly string[], signal: AbortSignal): Promise<void> {
    if (shared.length === 0) return;
    const script = `cd "$release"
${linkSharedScript(this.#units.sharedDir, shared)}
[ -z "\${relinked-}" ] || seal`;
    await this.#run("linking 'shared'", version, script, signal);
  }

  /**
   * Describes how the release differs from its inventory, or returns undefined if it matches.
   * Additional files don't count as damage.
   */
  async verify(version: string, signal: AbortSignal): Promise<string | undefined> {
    const script = `[ -e "$inventory" ] || { printf '1\\nits inventory is missing\\n'; exit; }
cd "$release"
inventory 2>/dev/null | sort | comm -13 - "$inventory" | cut -f 2- | sort -u >/tmp/damaged
wc -l </tmp/damaged
head -n 3 /tmp/damaged | while IFS= read -r path; do
  if [ -e "./$path" ] || [ -L "./$path" ]; then echo "\${path:-.} was changed"; else echo "$path is missing"; fi
done`;
    const output = await this.#run('verifying the release', version, script, signal);
    const [count, ...findings] = output.trimEnd().split('\n');
    return describeDamage(findings, Number(count));
  }

  async delete(version: string): Promise<void> {
    const script = 'delete "$draft"\ndelete "$aside"\ndelete "$release"\nrm -f "$inventory"';
    await this.#run('deleting the release', version, script, noSignal);
  }

  #run(name: string, version: string, body: string, signal: AbortSignal): Promise<string> {
    // These prefixes cannot collide, because versions never start with a dot.
    const pathOf = (prefix: string) => shellWord(join(this.#units.releasesDir, prefix + version));
    const script = `set -e
export LC_ALL=C
release=${pathOf('')} aside=${pathOf('.replaced-')} inventory=${pathOf('.inventory-')}
draft=${shellWord(join(this.#units.releasesDir, '.draft'))}
${inventoryFunction}
${deleteFunction}
seal() {
  cd "$release"
  inventory | sort >"$inventory.new"
  sync -f .
  mv "$inventory.new" "$inventory"
  sync ..
}
${body}
`;
    return this.#units.run(script, { name, timeoutMs: this.#timeoutMs, signal });
  }
}
