/** An order must begin within this time. The clock of its signer may be ahead by as much. */
export const orderLifeMs = 300_000;

/** Far more than any order needs, in characters. */
export const signedOrderLimit = 32_768;

/** What an order asks for. It decides which role the signer needs. */
export interface Subject {
  /** `deploy`, `push`, `event`, `query`, `exec`, `admin`, `audit`, or the word of another plugin. */
  readonly action: string;
  /** The app, the path of the file, the name of the event or query, or the command. */
  readonly item: string;
}

/** What all orders say. Each kind adds fields of its own, such as a version and a hash. */
export interface OrderFields extends Subject {
  /** The setting `trust_domain` of the nodes. */
  readonly cluster: string;
  readonly id: string;
  /** When it was signed, and when it can no longer begin, in milliseconds since the epoch. */
  readonly atMs: number;
  readonly expiresMs: number;
  /** Selects the receivers: see `memberSelector`. */
  readonly to: Readonly<Record<string, string>>;
  readonly [field: string]: unknown;
}

/** The namespace of the signature, as the operators file names it: `deploy.shop@tserf`, `exec@tserf`. */
export function roleFor({ action, item }: Subject): string {
  return ['exec', 'admin', 'audit'].includes(action)
    ? `${action}@tserf`
    : `${action}.${item}@tserf`;
}

/** A signed order is a text of two lines: the order as JSON, and the signature of exactly this line in base64. */
export function joinOrder(json: string, signature: Buffer): string {
  return `${json}\n${signature.toString('base64')}`;
}

/** The signature is empty if there is none. Further lines are ignored. */
export function splitOrder(text: string): { readonly json: string; readonly signature: Buffer } {
  const [json = '', signature = ''] = text.split('\n', 2);
  const bytes = Buffer.from(signature, 'base64');
  // Node.js skips what is not base64. A member could pad a real order until no later one has room to carry it.
  return { json, signature: bytes.toString('base64') === signature ? bytes : Buffer.alloc(0) };
}

/** The latest time that a `Date` can show. */
const latestMs = 8.64e15;

const isText = (value: unknown) => typeof value === 'string';
const isTime = (value: number) => Number.isInteger(value) && value > 0 && value < latestMs;

/** Undefined if the text, which may be anything, lacks a field. Says nothing about the signature. */
export function readOrderFields(json: string): OrderFields | undefined {
  try {
    const fields: OrderFields = JSON.parse(json);
    const { cluster, id, action, item, to, atMs, expiresMs } = fields;
    const texts = [cluster, id, action, item, ...Object.values(to)];
    // With a dot in the action, two subjects could have the same role.
    const isValid = texts.every(isText) && typeof to === 'object' && /^[a-z-]+$/.test(action);
    return isValid && isTime(atMs) && isTime(expiresMs) ? fields : undefined;
  } catch {
    return undefined;
  }
}
