import { z } from 'zod';

/** The name of a header is a token (RFC 9110 §5.1). */
export const headerName = z
  .string()
  .regex(/^[\w!#$%&'*+.^`|~-]+$/, 'must be the name of a header, such as X-Api-Key');

export const headerValue = z
  .string()
  .refine(
    (text) => !/(?!\t)\p{Cc}/u.test(text),
    'must not contain a line break or another control character',
  );
