/**
 * A command must start within this time of being signed. It is also how far ahead the signer's
 * clock may be.
 */
export const commandLifetimeMs = 300_000;

/** Maximum length of a signed command in characters, far more than any command needs. */
export const signedTextLimit = 32_768;

/** What a command requests. It determines the role that the signer needs. */
export interface Subject {
  /** `event`, `query`, `admin`, or a plugin's action. Lowercase letters and dashes. */
  readonly action: string;
  /**
   * What the action applies to, such as an app or the name of an event. Empty if the role covers
   * the whole action.
   */
  readonly resource: string;
}

/**
 * The fields common to all signed commands. Each kind of command adds its own, such as a version
 * and a hash.
 */
export interface SignedCommand extends Subject {
  /** Must match the `trust_domain` setting of the nodes. */
  readonly trustDomain: string;
  readonly id: string;
  /**
   * The signing time, in milliseconds since the epoch. The command cannot start after `expiresMs`.
   */
  readonly atMs: number;
  readonly expiresMs: number;
  /** Selects the targets. See `memberSelector`. */
  readonly to: Readonly<Record<string, string>>;
  readonly [field: string]: unknown;
}

/**
 * Returns the role that a subject requires, which is also the signature's namespace in the
 * operators file: `event.restart@tserf`, or `exec@tserf` if there is no resource. The admin role is
 * never limited to a resource, because an admin can grant any role anyway.
 */
export function roleFor({ action, resource }: Subject): string {
  // Events and queries always have a resource part, even if their name is empty. The sender chooses
  // the name, and an empty one must still match an exclusion such as `!event.*@tserf`.
  const hasResource = resource !== '' || action === 'event' || action === 'query';
  return hasResource && action !== 'admin' ? `${action}.${resource}@tserf` : `${action}@tserf`;
}

/**
 * Expands a role whose resource lists several paths in shell brace syntax, such as
 * `/etc/tls/{a.crt,a.key}`. The signer needs the role for each path.
 */
export function expandRole(role: string): string[] {
  const [, start, names] =
    /^((?!event\.|query\.)[a-z-]+\.\/[^{}]*)\{([^{}]+)\}@tserf$/.exec(role) ?? [];
  return names?.split(',').map((name) => `${start}${name}@tserf`) ?? [role];
}

/**
 * Builds the text of a signed command, which has two lines: the command as JSON, and the base64
 * signature of exactly that line.
 */
export function joinSignedText(json: string, signature: Buffer): string {
  return `${json}\n${signature.toString('base64')}`;
}

/**
 * The inverse of {@link joinSignedText}. The signature is empty if it is missing or malformed.
 * Additional lines are ignored.
 */
export function splitSignedText(text: string): {
  readonly json: string;
  readonly signature: Buffer;
} {
  const [json = '', signature = ''] = text.split('\n', 2);
  const bytes = Buffer.from(signature, 'base64');
  // Require canonical base64. Node.js skips invalid characters, so a member could otherwise pad a
  // genuine command until it is too large to be embedded in later commands as evidence.
  return { json, signature: bytes.toString('base64') === signature ? bytes : Buffer.alloc(0) };
}

/** The latest time that a `Date` can represent. */
const latestMs = 8.64e15;

const isText = (value: unknown) => typeof value === 'string';
const isTime = (value: number) => Number.isInteger(value) && value > 0 && value < latestMs;

/**
 * Parses the JSON of an untrusted command. Returns undefined if a field is missing or invalid. Does
 * not check the signature.
 */
export function parseCommand(json: string): SignedCommand | undefined {
  try {
    const fields: SignedCommand = JSON.parse(json);
    const { trustDomain, id, action, resource, to, atMs, expiresMs } = fields;
    const texts = [trustDomain, id, action, resource, ...Object.values(to)];
    // Reject a dot in the action, because two different subjects could then map to the same role.
    const isValid = texts.every(isText) && typeof to === 'object' && /^[a-z-]+$/.test(action);
    return isValid && isTime(atMs) && isTime(expiresMs) ? fields : undefined;
  } catch {
    return undefined;
  }
}
