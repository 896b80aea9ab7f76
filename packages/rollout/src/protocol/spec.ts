import { isDeepStrictEqual } from 'node:util';
import { readJson, z } from '@tserf/agent/plugin';
import { payloadHash, signedTextLimit } from '@tserf/signing';
import { jsonBytes } from './message-size.js';

/** Maximum number of specs, for different targets, that are stored for a resource. The newest are kept. */
export const specsLimit = 100;

export const versionSchema = z.object({
  version: z.string().min(1).max(64),
  /** What the version consists of. Only the kind of resource knows its form. Missing when the resource is no longer managed. */
  content: z.record(z.string(), z.unknown()).optional(),
});

/** A version of a resource. */
export type Version = Readonly<z.output<typeof versionSchema>>;

const withFileSchema = z.object({ content: z.object({ file: z.object({ sha256: z.string() }) }) });

/** The SHA-256 of a version's `content.file`; undefined if it has none. */
export function versionSha256(version: Version | undefined): string | undefined {
  return withFileSchema.safeParse(version).data?.content.file.sha256;
}

const planSchema = z.object({
  /** How many nodes go first. The others start when all of these have succeeded. */
  canary: z.int().nonnegative('must be 0 or more'),
  /** At most this many nodes are unavailable at the same time: a number, or a percentage of the targets. */
  batch: z
    .string()
    .regex(/^[1-9]\d{0,5}%?$/, 'must be a number of nodes or a percentage: 3 or 25%'),
  /** The rollout goes on with this many failed nodes. */
  maxFailures: z.int().nonnegative('must be 0 or more'),
});

export const specSchema = versionSchema.extend({
  id: z.string().min(1).max(64),
  /** One more than the highest number that its coordinator knew for this resource. In a signed spec, the same as `atMs`. */
  number: z.int().positive(),
  /** The clock of the signer or of the coordinator, in milliseconds since the epoch. */
  atMs: z.number(),
  resource: z.string().min(1).max(4_096),
  /** Selects the targets: see `memberSelector`. */
  to: z
    .record(z.string(), z.string())
    .refine((to) => Object.keys(to).length <= 20, 'has too many patterns'),
  /** Who issued it, such as `ada@laptop`. */
  by: z.string().max(256),
  plan: planSchema,
  /** Where a rollback leads. A rollback has none, so that a second one changes nothing. */
  before: versionSchema.optional(),
  isRollback: z.boolean().optional(),
  /** The signer did not have the content, and took its hash from the cluster. */
  isKept: z.boolean().optional(),
  /** The hash of the receipt: a random secret that only the coordinator gets from the signer, and publishes after a success. */
  receiptSha256: z.string().optional(),
});

/** The desired state of one resource: "the members with these tags should have this version". */
export type Spec = Readonly<z.output<typeof specSchema>> & {
  /**
   * The spec as a line of JSON. A line with its signature may follow, and then the earlier signed specs that it is based on. After a
   * success, the last line is the receipt. Members store and pass on these characters, so unknown fields survive.
   */
  readonly text: string;
};

/** Everything of a spec that its coordinator decides. */
export type SpecFields = z.input<typeof specSchema>;

export function writeSpec(fields: SpecFields): Spec {
  return { ...specSchema.parse(fields), text: JSON.stringify(fields) };
}

/** Undefined if the text, which may come from another member, is no spec, or if there is none. */
export function readSpec(text: string | undefined): Spec | undefined {
  if (text === undefined || jsonBytes(text) > signedTextLimit) return undefined;
  const fields = readJson(specSchema, jsonOf({ text }));
  return fields && { ...fields, text };
}

/** The line that was signed. Any member can change the lines behind the signature. */
export function jsonOf({ text }: Pick<Spec, 'text'>): string {
  return text.split('\n', 1).join();
}

/** The earlier specs that come with this one: two at most. Their signatures are not checked. */
export function basisOf({ text }: Spec): readonly Spec[] {
  const lines = text.split('\n', 6);
  return [2, 4].flatMap((start) => readSpec(lines.slice(start, start + 2).join('\n')) ?? []);
}

export function withoutBasis({ text }: Spec): string {
  const [json, signature = ''] = text.split('\n', 2);
  return `${json}\n${signature}`;
}

/** Separates the receipt from a spec. It is undefined if the last line is not the one that the spec names. */
export function splitReceipt(spec: Spec): { readonly spec: Spec; readonly receipt?: string } {
  const end = spec.text.lastIndexOf('\n');
  const receipt = spec.text.slice(end + 1);
  if (payloadHash(Buffer.from(receipt)) !== spec.receiptSha256) return { spec };
  return { spec: { ...spec, text: spec.text.slice(0, end) }, receipt };
}

/** Positive if `one` is newer. The clock decides only between specs of the same number, which did not know of each other. */
export function compare(one: Spec, other: Spec): number {
  return (
    one.number - other.number ||
    one.atMs - other.atMs ||
    (one.id < other.id ? -1 : Number(one.id > other.id))
  );
}

/** Whether two specs lead to the same version with the same content. */
export function isSame(one: Version | undefined, other: Version | undefined): boolean {
  return one?.version === other?.version && isDeepStrictEqual(one?.content, other?.content);
}

/** Where a rollback from `next` will lead, given the desired specs of its targets. Repeating a version does not change that. */
export function versionBefore(next: Version, desired: readonly Spec[]): Version | undefined {
  const newest = [...desired].sort(compare).at(-1);
  return newest && (isSame(newest, next) ? newest.before : versionSchema.parse(newest));
}

/** Adds a spec that has succeeded. Of those for the same targets, the newest is kept. */
export function remember(specs: readonly Spec[], spec: Spec): readonly Spec[] {
  const known = specs.find((each) => hasSameTargets(each, spec));
  if (known !== undefined && compare(known, spec) >= 0) return specs;
  const others = specs.filter((each) => each !== known);
  const newest = [...others, spec].sort(compare).slice(-specsLimit);
  return newest.includes(spec) ? newest : specs;
}

export function hasSameTargets(one: Spec, other: Spec): boolean {
  return canonical(one.to) === canonical(other.to);
}

function canonical(tags: Spec['to']): string {
  return JSON.stringify(Object.entries(tags).sort(([one], [other]) => (one < other ? -1 : 1)));
}

/** What one message adds to the highest number at most. */
const numberLimit = 1_000_000;

/**
 * Whether a number is possible. An absurd one is ignored, but a member that was away for a long time catches up in the end. Signed specs
 * have their time as their number, so all up to `clockMs` are possible.
 */
export function admit(
  highest: number,
  number: number,
  clockMs = 0,
): { readonly isAdmitted: boolean; readonly highest: number } {
  const limit = Math.max(highest, Math.floor(clockMs)) + numberLimit;
  return number <= limit
    ? { isAdmitted: true, highest: Math.max(highest, number) }
    : { isAdmitted: false, highest: limit };
}
