import { z } from 'zod';
import { ambiguousUrl, escapeCredentials } from './url-credentials.js';

/**
 * A schema for an `http` or `https` URL. It percent-encodes the user name and password where a URL
 * needs that.
 */
export const httpUrl = z
  .string()
  .regex(/^https?:\/\/./, { error: 'must be http://… or https://…', abort: true })
  .refine((url) => escapeCredentials(url) !== undefined, { error: ambiguousUrl, abort: true })
  .overwrite((url) => escapeCredentials(url) ?? url)
  .refine((url) => URL.canParse(url), 'is not a valid URL');
