import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { FileOrder } from './tools/test/file-order.ts';
import { projectOf, testFiles } from './tools/test/test-files.mjs';
import { fromSource, tags } from './vitest.shared.ts';

type ProjectName = ReturnType<typeof projectOf>;

const files = testFiles();
const pathsOf = (name: ProjectName) =>
  files.filter((file) => projectOf(file) === name).map(({ path }) => path);

/**
 * All packages share one project, because each project starts its own workers and recompiles and
 * reloads every module. The per-package configurations exist for Nx.
 */
const unit = {
  ...fromSource,
  test: { ...fromSource.test, name: 'unit', include: pathsOf('unit') },
};

export default defineConfig({
  test: {
    projects: [
      unit,
      // These files need so little CPU that `npm test` runs them beside the unit tests.
      endToEnd('light', { groupOrder: 1, maxWorkers: 4 }),
      endToEnd('parallel', { groupOrder: 2, maxWorkers: 4 }),
      endToEnd('serial', { groupOrder: 3, maxWorkers: 1 }),
    ],
    sequence: { sequencer: FileOrder },
    coverage: {
      include: ['packages/*/src/**/*.{ts,tsx}'],
      reporter: ['text', 'html'],
      reportOnFailure: true,
    },
  },
});

function endToEnd(
  name: ProjectName,
  { groupOrder, maxWorkers }: { groupOrder: number; maxWorkers: number },
): TestProjectInlineConfiguration {
  return {
    test: {
      name,
      include: pathsOf(name),
      sequence: { groupOrder },
      maxWorkers,
      tags,
      globalSetup: './tools/test/global-setup.ts',
      setupFiles: './tools/test/check-needs.ts',
      // Node.js loads the built packages much faster than Vite, which would transform them first.
      server: { deps: { external: [/\/packages\/[^/]+\/dist\//] } },
      // Generous because the machine is under load. These timeouts only catch hung tests.
      testTimeout: 900_000,
      hookTimeout: 900_000,
    },
  };
}
