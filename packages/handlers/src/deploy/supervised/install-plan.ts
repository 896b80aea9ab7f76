// Decides whether `install` has to run. See docs/reference/app-runtime.md, "Dependencies".

import { shortList } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import { sha256Of } from '@tserf/rollout';

const pairsSchema = z.array(z.tuple([z.string(), z.string()]));

/** Everything that the result of `install` depends on. */
const fingerprintSchema = z.object({
  run: z.string(),
  /** The digest of each path. */
  inputs: pairsSchema,
  env: pairsSchema,
});

export type Fingerprint = Readonly<z.output<typeof fingerprintSchema>>;

/** A run that has succeeded. */
export const installResultSchema = z.object({
  /** The name of its directory. */
  name: z.string(),
  /** The release for which it ran. */
  version: z.string(),
  fingerprint: fingerprintSchema,
});

export type InstallResult = Readonly<z.output<typeof installResultSchema>>;

export type InstallPlan =
  | { readonly action: 'reuse'; readonly name: string; readonly reason: string }
  | { readonly action: 'run'; readonly reason: string };

/** No version starts with an underscore, and a release that is set aside has only one. */
export const resultPrefix = '__install-';

/** @param proven The result that the running release has been healthy with. */
export function planInstall(wanted: Fingerprint, proven: InstallResult | undefined): InstallPlan {
  if (proven === undefined) return { action: 'run', reason: 'the node has no result to reuse' };
  const changes = changesBetween(proven.fingerprint, wanted);
  return changes.length > 0
    ? { action: 'run', reason: `${shortList(changes, 3)} changed` }
    : {
        action: 'reuse',
        name: proven.name,
        reason: `it ran with the same inputs for ${proven.version}`,
      };
}

/** Names the directory of a new run. Builds may embed the path, so nodes agree on it where they can. */
export function resultNameOf({ run, inputs }: Fingerprint, taken: readonly string[]): string {
  const hash = sha256Of(JSON.stringify([run, inputs]));
  for (let count = 1; ; count += 1) {
    const name = `${resultPrefix}${hash.slice(0, 8)}-${count}`;
    if (!taken.includes(name)) return name;
  }
}

function changesBetween(before: Fingerprint, after: Fingerprint): string[] {
  return [
    ...(before.run === after.run ? [] : ['its command']),
    ...changedKeys(new Map(before.inputs), new Map(after.inputs)),
    ...changedKeys(new Map(before.env), new Map(after.env)).map((name) => `env.${name}`),
  ];
}

function changedKeys(before: ReadonlyMap<string, string>, after: ReadonlyMap<string, string>) {
  const keys = new Set([...after.keys(), ...before.keys()]);
  return [...keys].filter((key) => before.get(key) !== after.get(key));
}
