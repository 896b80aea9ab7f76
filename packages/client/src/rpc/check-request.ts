interface Kind {
  readonly expected: string;
  isValid(value: unknown): boolean;
}

const isText = (value: unknown) => typeof value === 'string';

const string: Kind = { expected: 'a string', isValid: isText };

const strings: Kind = {
  expected: 'an array of strings',
  isValid: (value) => Array.isArray(value) && value.every(isText),
};

const stringsByName: Kind = {
  expected: 'an object with string values',
  isValid: (value) =>
    typeof value === 'object' &&
    value !== null &&
    // Reject arrays and Maps, which would otherwise pass as objects with different entries.
    !(Symbol.iterator in value) &&
    Object.values(value).every(isText),
};

const integer: Kind = { expected: 'a number', isValid: Number.isSafeInteger };

const byte: Kind = {
  expected: 'an integer from 0 to 255',
  isValid: (value) => Number.isInteger(value) && Number(value) >= 0 && Number(value) <= 255,
};

const optional = ({ expected, isValid }: Kind): Kind => ({
  expected,
  isValid: (value) => value === undefined || isValid(value),
});

/** Maps each request field that the application supplies to its argument name and type. */
const requestFields: Readonly<Record<string, readonly [argument: string, kind: Kind]>> = {
  AuthKey: ['authKey', string],
  Bytes: ['bytes', { expected: 'a Uint8Array', isValid: (value) => value instanceof Uint8Array }],
  DeleteTags: ['delete', optional(strings)],
  Existing: ['addresses', strings],
  FilterNodes: ['filterNodes', optional(strings)],
  FilterTags: ['filterTags', optional(stringsByName)],
  Handler: ['handler', string],
  Key: ['key', string],
  LogLevel: ['logLevel', string],
  Name: ['name', string],
  Node: ['node', string],
  RelayFactor: ['relayFactor', byte],
  SignedCommand: ['signedCommand', string],
  Status: ['status', string],
  Tags: ['tags', optional(stringsByName)],
  Timeout: ['timeoutMs', integer],
  Type: ['filter', string],
};

/**
 * Checks the types of a request's fields. An agent closes the connection when it cannot decode a
 * request, so one invalid argument would also fail all later requests.
 *
 * @throws {TypeError} With the name of the invalid argument.
 */
export function checkRequest(request: unknown): void {
  for (const [field, value] of Object.entries(request ?? {})) {
    const [argument, kind] = requestFields[field] ?? [];
    if (kind?.isValid(value) === false) throw new TypeError(`${argument} must be ${kind.expected}`);
  }
}
