import { z } from 'zod';

const error = 'must be a status such as 200, 2xx or 200-399, or a list of them';

const pattern = z.union(
  [
    z.int().min(200, error).max(999, error),
    z
      .string()
      .regex(/^[2-9](xx|\d\d(-[2-9]\d\d)?)$/, error)
      .refine((text) => {
        const { lowest, highest } = rangeOf(text);
        return !(lowest > highest);
      }, error),
  ],
  { error },
);

/** The HTTP status codes that count as success. */
export const expectedStatusSchema = z.union([pattern, z.array(pattern).min(1, error).max(20)], {
  error,
});

export function isExpectedStatus(
  status: number,
  expected: z.output<typeof expectedStatusSchema> = '2xx',
): boolean {
  return [expected]
    .flat()
    .map((each) => rangeOf(String(each)))
    .some(({ lowest, highest }) => status >= lowest && status <= highest);
}

function rangeOf(text: string): { lowest: number; highest: number } {
  const [from = '', to = from] = text.split('-');
  return { lowest: Number(from.replace('xx', '00')), highest: Number(to.replace('xx', '99')) };
}
