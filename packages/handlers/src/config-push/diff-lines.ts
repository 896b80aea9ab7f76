import { structuredPatch } from 'diff';

const options = { context: 2, maxEditLength: 2_000, timeout: 2_000 };

/**
 * Returns the hunks of a unified diff, or undefined if the inputs differ too much. Runs in a worker
 * thread (`runJob`).
 */
export function diffLines(input: {
  readonly before: string;
  readonly after: string;
}): string | undefined {
  const patch = structuredPatch('', '', input.before, input.after, '', '', options);
  return patch?.hunks
    .flatMap(({ oldStart, oldLines, newStart, newLines, lines }) => [
      `@@ -${range(oldStart, oldLines)} +${range(newStart, newLines)} @@`,
      ...lines,
    ])
    .join('\n');
}

/** An empty range is named after the line before it. */
function range(start: number, count: number): string {
  return `${count === 0 ? start - 1 : start},${count}`;
}
