// Decides whether `install` has to run. See docs/reference/app-runtime.md, "Dependencies".

import { shortList } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import { sha256Of } from '@tserf/rollout';

const pairsSchema = z.array(z.tuple([z.string(), z.string()]));

/** Everything that the result of `install` depends on. */
export const fingerprintSchema = z.object({
  run: z.string(),
  /** The digest of each path. */
  inputs: pairsSchema,
  env: pairsSchema,
});

export type Fingerprint = Readonly<z.output<typeof fingerprintSchema>>;

/** The directory of a run that has succeeded. */
export interface InstallResult {
  readonly name: string;
  readonly fingerprint: Fingerprint;
}

export type InstallPlan =
  | { readonly action: 'reuse'; readonly name: string }
  | { readonly action: 'run'; readonly reason: string };

/** No version starts with an underscore, and a release that is set aside has only one. */
export const resultPrefix = '__install-';

/** @param results The reason for a run compares with the first one. */
export function planInstall(wanted: Fingerprint, results: readonly InstallResult[]): InstallPlan {
  const same = results.find(({ fingerprint }) => changesBetween(fingerprint, wanted).length === 0);
  if (same !== undefined) return { action: 'reuse', name: same.name };
  const [first] = results;
  if (first === undefined) return { action: 'run', reason: 'the node has no result to reuse' };
  return {
    action: 'run',
    reason: `${shortList(changesBetween(first.fingerprint, wanted), 3)} changed`,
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
