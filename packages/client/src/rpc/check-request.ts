interface Kind {
  readonly expected: string;
  fits(value: unknown): boolean;
}

const isText = (value: unknown) => typeof value === 'string';

const string: Kind = { expected: 'a string', fits: isText };

const strings: Kind = {
  expected: 'an array of strings',
  fits: (value) => Array.isArray(value) && value.every(isText),
};

const stringsByName: Kind = {
  expected: 'an object of strings',
  fits: (value) =>
    typeof value === 'object' &&
    value !== null &&
    // An array or a Map would count as an object with other entries, or none.
    !(Symbol.iterator in value) &&
    Object.values(value).every(isText),
};

const integer: Kind = { expected: 'a number', fits: Number.isSafeInteger };

const byte: Kind = {
  expected: 'a whole number from 0 to 255',
  fits: (value) => Number.isInteger(value) && Number(value) >= 0 && Number(value) <= 255,
};

const optional = ({ expected, fits }: Kind): Kind => ({
  expected,
  fits: (value) => value === undefined || fits(value),
});

/** The fields of requests that come from the application, with the names of its arguments. */
const requestFields: Readonly<Record<string, readonly [argument: string, kind: Kind]>> = {
  AuthKey: ['authKey', string],
  Bytes: ['bytes', { expected: 'a Uint8Array', fits: (value) => value instanceof Uint8Array }],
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
 * Checks the types of a request's fields. An agent closes the connection when it cannot read a request, so one wrong
 * argument would fail all later requests, too.
 *
 * @throws {TypeError} that names the argument
 */
export function checkRequest(request: unknown): void {
  for (const [field, value] of Object.entries(request ?? {})) {
    const [argument, kind] = requestFields[field] ?? [];
    if (kind?.fits(value) === false) throw new TypeError(`${argument} must be ${kind.expected}`);
  }
}
