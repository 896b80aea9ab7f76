import { z } from 'zod';
import { duration } from '../config/duration-schema.js';
import { localPath } from '../config/path-schema.js';
import { headerName, headerValue } from '../http-client/headers-schema.js';
import { httpUrl } from '../http-client/url-schema.js';
import { addressAsUrl } from './address-as-url.js';
import { expectedStatusSchema } from './expected-status.js';

/**
 * Expands the string shorthand of a check. A string such as `ftp://HOST` is treated as an invalid
 * URL, not as a command.
 */
function expandText(value: unknown): unknown {
  // A bare port gets the same advice with and without quotes.
  if (typeof value === 'number' && addressAsUrl(String(value))) return { command: String(value) };
  if (typeof value !== 'string') return value;
  if (/^https?:/i.test(value)) return { http: value };
  return /^[a-z][a-z\d+.-]*:\/\/|^tcp:/i.test(value) ? { tcp: value } : { command: value };
}

function commandProblem(command: string): string | undefined {
  if (command.trim() === '') return 'is a blank command, which would always pass';
  const [, scheme] = /^\s*(http|tcp)s?:\/\//i.exec(command) ?? [];
  if (scheme !== undefined)
    return `would run a URL as a shell command (put it in '${scheme.toLowerCase()}')`;
  const url = addressAsUrl(command);
  return url && `would run an address as a shell command (did you mean ${url}?)`;
}

/**
 * The target and expectations of a check. Used both in plugin options and in requests from other
 * members.
 */
export const checkTargetShape = {
  http: httpUrl
    .max(2_048)
    .optional()
    .describe('A URL to request. The check passes if the response has the expected `status`.'),
  tcp: z
    .string()
    .max(300)
    .regex(
      /^tcp:\/\/[^/?#]+:[1-9]\d*$/,
      'must be http://…, https://…, tcp://HOST:PORT or a command',
    )
    .refine((text) => URL.canParse(text), 'is not a valid URL')
    .optional()
    .describe(
      'An address of the form `tcp://HOST:PORT`. The check passes if it accepts a connection.',
    ),
  headers: z
    .record(headerName.max(100), headerValue.max(2_048))
    .default({})
    .describe(
      'Request headers for an `http` check, such as `Host` for a server with several sites. If you set `Host`, the certificate must be valid for that name.',
    ),
  status: expectedStatusSchema
    .optional()
    .describe(
      'The expected status of an `http` check: `401`, `3xx`, `200-399`, or a list of these. A redirect with an expected status is not followed. Default: `2xx`.',
    ),
  contains: z
    .string()
    .min(1)
    .max(200)
    .optional()
    .describe('Text that an `http` check must find in the first MiB of the response body.'),
  insecure: z
    .boolean()
    .optional()
    .describe('Whether an `http` check accepts any certificate. Default: `false`.'),
  certificate_warning_days: z
    .number()
    .min(0)
    .max(3_650)
    .optional()
    .describe(
      'An `http` check raises a warning this many days before the certificate expires. `0` disables the warning, for example for short-lived certificates. Default: `14`.',
    ),
};

const httpOptions = ['status', 'contains', 'ca', 'insecure', 'certificate_warning_days'] as const;

/**
 * Schema for a service check: `http://…`, `https://…`, `tcp://HOST:PORT`, a command, or an object
 * with one of these plus additional settings.
 */
export const checkSchema = z
  .preprocess(
    expandText,
    z
      .strictObject({
        ...checkTargetShape,
        command: z
          .string()
          .min(1)
          .optional()
          .describe('A shell command. The check passes if it exits with status 0.'),
        ca: localPath()
          .min(1)
          .optional()
          .describe(
            "A PEM file with the certificates that an `http` check trusts instead of the system trust store. The file may contain the server's own certificate.",
          ),
        max_response_time: duration()
          .optional()
          .describe(
            'An `http` or `tcp` check fails if the response is slower than this. It cannot exceed `timeout`.',
          ),
        every: duration()
          .optional()
          .describe('The interval between checks. Default: `5s`, or `30s` for a command.'),
        timeout: duration('5s').describe(
          "Time limit for each check. On timeout, the check fails and a command's process group is killed, except for daemons.",
        ),
        failures: z
          .int()
          .min(1)
          .max(1_000)
          .default(3)
          .describe('The number of consecutive failures after which the service is down.'),
        recoveries: z
          .int()
          .min(1)
          .max(1_000)
          .default(2)
          .describe('The number of consecutive successes after which the service is up again.'),
        from: z
          .int()
          .min(1)
          .max(10)
          .optional()
          .describe(
            'The number of other members that run this `http` or `tcp` check. The service is considered down when all of them report a failure. Applies only to the `uptime` plugin.',
          ),
      })
      .refine(({ http, tcp, command }) => [http, tcp, command].filter(Boolean).length === 1, {
        error: "needs exactly one of 'http', 'tcp' or 'command'",
      })
      .refine(({ command, from }) => command === undefined || from === undefined, {
        error: "'from' needs 'http' or 'tcp': members do not run commands for each other",
      })
      .superRefine((check, context) => {
        const reject = (option: string, message: string) =>
          context.addIssue({ code: 'custom', path: [option], message });
        const message = check.command && commandProblem(check.command);
        if (message) context.addIssue({ code: 'custom', message });
        if (check.http === undefined && Object.keys(check.headers).length > 0)
          reject('headers', "applies only to 'http' checks");
        for (const option of httpOptions)
          if (check.http === undefined && check[option] !== undefined)
            reject(option, "applies only to 'http' checks");
        if (check.ca !== undefined && check.insecure)
          reject('ca', "has no effect with 'insecure'; remove one of them");
        if (check.ca !== undefined && check.from !== undefined)
          reject(
            'ca',
            "cannot be used with 'from'; add the CA to the trust store of the other members",
          );
        if (check.max_response_time === undefined) return;
        if (check.command !== undefined)
          reject('max_response_time', "applies only to 'http' and 'tcp' checks; use 'timeout'");
        else if (check.max_response_time > check.timeout)
          reject(
            'max_response_time',
            "is longer than 'timeout' (5s by default); increase 'timeout' as well",
          );
      })
      .transform((check) => ({
        ...check,
        every: check.every ?? (check.command === undefined ? 5_000 : 30_000),
      })),
  )
  // The JSON Schema generator cannot tell that `expandText` accepts strings.
  .meta({ title: 'check', type: ['string', 'object'] });

export type Check = Readonly<z.output<typeof checkSchema>>;

/** The settings needed for a single run of a check. */
export type CheckSettings = Omit<Check, 'every' | 'failures' | 'recoveries'>;

/** Details reported by a successful check. */
export interface CheckDetails {
  /** How long the service took to respond. */
  readonly responseMs?: number | undefined;
  /** Something that needs attention soon, such as an expiring certificate. The service stays up. */
  readonly warning?: string | undefined;
}
