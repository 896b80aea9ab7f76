import { structuredPatch } from 'diff';

const options = { context: 2, maxEditLength: 2_000, timeout: 2_000 };

/** The hunks of a unified diff; undefined if the texts differ too much. Runs in a job thread (`runJob`). */
export function diffLines(input: {
  readonly before: string;
  readonly after: string;
}): string | undefined {
  const patch = structuredPatch('', '', input.before, input.after, '', '', options);
  return patch?.hunks
    .flatMap(({ oldStart, oldLines, newStart, newLines, lines }) => [
      `@@ -${oldStart},${oldLines} +${newStart},${newLines} @@`,
      ...lines,
    ])
    .join('\n');
}
