import { z } from '@tserf/agent/plugin';

/** An option that names the tag that holds a number. It is easily mistaken for the number itself. */
export function tagName(remedy: string): z.ZodString {
  return z
    .string()
    .min(1)
    .refine((text) => !/^:?\d+$/.test(text), `is read as the name of a tag (${remedy})`);
}
