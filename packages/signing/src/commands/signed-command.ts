/** A command must begin within this time. The clock of its signer may be ahead by as much. */
export const commandLifetimeMs = 300_000;

/** Far more than any command needs, in characters. */
export const signedTextLimit = 32_768;

/** What a command asks for. It decides which role the signer needs. */
export interface Subject {
  /** `event`, `query`, `admin`, or an action of a plugin. Lowercase letters and dashes. */
  readonly action: string;
  /** What the action applies to, such as an app or the name of an event. Empty if the role covers the whole action. */
  readonly resource: string;
}

/** What all commands say. Each kind adds fields of its own, such as a version and a hash. */
export interface SignedCommand extends Subject {
  /** The setting `trust_domain` of the nodes. */
  readonly trustDomain: string;
  readonly id: string;
  /** When it was signed, and when it can no longer begin, in milliseconds since the epoch. */
  readonly atMs: number;
  readonly expiresMs: number;
  /** Selects the targets: see `memberSelector`. */
  readonly to: Readonly<Record<string, string>>;
  readonly [field: string]: unknown;
}

/**
 * The namespace of the signature, as the operators file names it: `event.restart@tserf`, or `exec@tserf` without a resource. An admin
 * decides who has which role, so there is no point in limiting that role to a resource.
 */
export function roleFor({ action, resource }: Subject): string {
  // The sender chooses the name of an event or query. An empty one must still match an exclusion such as `!event.*@tserf`.
  const hasResource = resource !== '' || action === 'event' || action === 'query';
  return hasResource && action !== 'admin' ? `${action}.${resource}@tserf` : `${action}@tserf`;
}

/** A resource may list several paths as a shell would: `/etc/tls/{a.crt,a.key}`. The signer then needs the role for each of them. */
export function expandRole(role: string): string[] {
  const [, start, names] =
    /^((?!event\.|query\.)[a-z-]+\.\/[^{}]*)\{([^{}]+)\}@tserf$/.exec(role) ?? [];
  return names?.split(',').map((name) => `${start}${name}@tserf`) ?? [role];
}

/** A signed command is a text of two lines: the command as JSON, and the signature of exactly this line in base64. */
export function joinSignedText(json: string, signature: Buffer): string {
  return `${json}\n${signature.toString('base64')}`;
}

/** The signature is empty if there is none. Further lines are ignored. */
export function splitSignedText(text: string): {
  readonly json: string;
  readonly signature: Buffer;
} {
  const [json = '', signature = ''] = text.split('\n', 2);
  const bytes = Buffer.from(signature, 'base64');
  // Node.js skips what is not base64. A member could pad a real command until no later one has room to carry it.
  return { json, signature: bytes.toString('base64') === signature ? bytes : Buffer.alloc(0) };
}

/** The latest time that a `Date` can show. */
const latestMs = 8.64e15;

const isText = (value: unknown) => typeof value === 'string';
const isTime = (value: number) => Number.isInteger(value) && value > 0 && value < latestMs;

/** Undefined if the text, which may be anything, lacks a field. Says nothing about the signature. */
export function parseCommand(json: string): SignedCommand | undefined {
  try {
    const fields: SignedCommand = JSON.parse(json);
    const { trustDomain, id, action, resource, to, atMs, expiresMs } = fields;
    const texts = [trustDomain, id, action, resource, ...Object.values(to)];
    // With a dot in the action, two subjects could have the same role.
    const isValid = texts.every(isText) && typeof to === 'object' && /^[a-z-]+$/.test(action);
    return isValid && isTime(atMs) && isTime(expiresMs) ? fields : undefined;
  } catch {
    return undefined;
  }
}
