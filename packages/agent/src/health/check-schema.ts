import { z } from 'zod';
import { duration } from '../config/duration-schema.js';
import { expectedStatusSchema } from './expected-status.js';

/** A text is the short form of a check. Something like `ftp://HOST` is a mistake, not a command. */
function expandText(value: unknown): unknown {
  if (typeof value !== 'string') return value;
  if (/^https?:/i.test(value)) return { http: value };
  return /^[a-z][a-z\d+.-]*:\/\/|^tcp:/i.test(value) ? { tcp: value } : { command: value };
}

/** What a check contacts and expects, in the options and in requests of other members. */
export const checkTargetShape = {
  http: z
    .string()
    .max(2_048)
    .regex(/^https?:\/\/./, 'must be http://… or https://…')
    .refine((text) => URL.canParse(text), 'is not a valid address')
    .optional(),
  tcp: z
    .string()
    .max(300)
    .regex(/^tcp:\/\/.+:\d+$/, 'must be http://…, https://…, tcp://HOST:PORT or a command')
    .refine((text) => URL.canParse(text), 'is not a valid address')
    .optional(),
  /** For `http`, such as `Host` for servers with many sites. */
  headers: z.record(z.string().max(100), z.string().max(2_048)).default({}),
  /** `2xx` by default. A redirect with an expected status is not followed. */
  status: expectedStatusSchema.optional(),
  /** Text that the body must contain. */
  contains: z.string().min(1).max(200).optional(),
  /** Accepts any certificate. */
  insecure: z.boolean().optional(),
  /** How long before a certificate expires the check warns: 14 by default, and 0 for never. */
  certificate_warning_days: z.number().min(0).max(3_650).optional(),
};

const httpOptions = ['status', 'contains', 'ca', 'insecure', 'certificate_warning_days'] as const;

/** A check of a service: `http://…`, `https://…`, `tcp://HOST:PORT`, a command, or an object with one of them and more settings. */
export const checkSchema = z.preprocess(
  expandText,
  z
    .strictObject({
      ...checkTargetShape,
      command: z.string().min(1).optional(),
      /** A PEM file with the certificates to trust, instead of the machine's. */
      ca: z.string().min(1).optional(),
      /** A slower response fails the check. */
      max_response_time: duration().optional(),
      /** The time from one check to the next: 5 s by default, and 30 s for a command, which costs more. */
      every: duration().optional(),
      /** A check that takes longer has failed. */
      timeout: duration('5s'),
      /** The service is down after so many failures in a row. */
      failures: z.int().min(1).max(1_000).default(3),
      /** It is up again after so many good answers in a row. */
      recoveries: z.int().min(1).max(1_000).default(2),
      /** How many other members run the check. The service is down when all of them agree. */
      from: z.int().min(1).max(10).optional(),
    })
    .refine(({ http, tcp, command }) => [http, tcp, command].filter(Boolean).length === 1, {
      error: "needs one of 'http', 'tcp' and 'command'",
    })
    .refine(({ command, from }) => command === undefined || from === undefined, {
      error: "'from' needs 'http' or 'tcp': members run no commands for each other",
    })
    .superRefine((check, context) => {
      const reject = (option: string, message: string) =>
        context.addIssue({ code: 'custom', path: [option], message });
      for (const option of httpOptions)
        if (check.http === undefined && check[option] !== undefined)
          reject(option, "is only for 'http' checks");
      if (check.ca !== undefined && check.insecure)
        reject('ca', "has no effect with 'insecure'; remove one of them");
      if (check.ca !== undefined && check.from !== undefined)
        reject(
          'ca',
          "cannot be used with 'from'; add the CA to the trust store of the other members",
        );
      if (check.max_response_time === undefined) return;
      if (check.command !== undefined)
        reject('max_response_time', "is only for 'http' and 'tcp' checks; use 'timeout'");
      else if (check.max_response_time > check.timeout)
        reject('max_response_time', "is longer than 'timeout' (5s by default); raise that, too");
    })
    .transform((check) => ({
      ...check,
      every: check.every ?? (check.command === undefined ? 5_000 : 30_000),
    })),
);

export type Check = Readonly<z.output<typeof checkSchema>>;

/** What a single run of a check needs. */
export type CheckSettings = Omit<Check, 'every' | 'failures' | 'recoveries'>;

/** What a check that has passed has found out. */
export interface CheckDetails {
  /** How long the service took to respond. */
  readonly responseMs?: number | undefined;
  /** Something that needs attention soon, such as a certificate that expires. The service stays up. */
  readonly warning?: string | undefined;
}
