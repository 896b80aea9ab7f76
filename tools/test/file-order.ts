import { readFileSync } from 'node:fs';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { runOf } from './runs.mjs';
import { moduleTagsOf } from './test-files.mjs';

/** Refines Vitest's order, which starts the longest files first but goes by size in a new clone. */
export class FileOrder extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return (await super.sort(files))
      .map((file) => ({ file, rank: rankOf(readFileSync(file.moduleId, 'utf8')) }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ file }) => file);
  }
}

function rankOf(source: string): number {
  const tags = moduleTagsOf(source);
  // These can take minutes, and would keep the run waiting if they started late.
  if (tags.includes('needs/debian-servers')) return 0;
  if (runOf(tags) !== 'quick') return 1;
  // A mock empties its worker's module cache, which the next file would have to fill again.
  return source.includes('vi.mock(') ? 3 : 2;
}
