import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { type Suite, suites } from './tools/test/suites.mjs';
import { fromSource, tags } from './vitest.shared.ts';

/**
 * All packages share one project, because each project starts its own workers and recompiles and
 * reloads every module. The per-package configurations exist for Nx.
 */
const unit = {
  ...fromSource,
  test: { ...fromSource.test, name: 'unit', include: ['packages/*/test/**/*.test.ts'] },
};

/** Vitest runs project groups sequentially. The unit tests are group 0. */
const lanes = {
  parallel: { sequence: { groupOrder: 1 }, maxWorkers: 4 },
  serial: { sequence: { groupOrder: 2 }, maxWorkers: 1 },
};

/**
 * Starts the suites in their listed order instead of alphabetically, so that no long file starts
 * last.
 */
class SuiteOrder extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const position = ({ project }: TestSpecification) =>
      suites.findIndex(({ name }) => name === project.name);
    return (await super.sort(files)).sort((a, b) => position(a) - position(b));
  }
}

export default defineConfig({
  test: {
    projects: [unit, ...suites.map(projectOf)],
    sequence: { sequencer: SuiteOrder },
    coverage: {
      include: ['packages/*/src/**/*.{ts,tsx}'],
      reporter: ['text', 'html'],
      reportOnFailure: true,
    },
  },
});

function projectOf({ name, lane, include, env = {} }: Suite): TestProjectInlineConfiguration {
  return {
    test: {
      ...lanes[lane],
      name,
      dir: 'test',
      include: [...(include ?? [`${name}/**/*.test.ts`])],
      env,
      tags,
      globalSetup: './tools/test/global-setup.ts',
      // Generous because the machine is under load. These timeouts only catch hung tests.
      testTimeout: 600_000,
      hookTimeout: 600_000,
    },
  };
}
