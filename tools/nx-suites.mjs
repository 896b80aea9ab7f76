// An Nx plugin that creates a project with an `e2e` target for each end-to-end suite, as in `npx nx
// e2e docker`.
import { suites } from './test/suites.mjs';

/**
 * Builds a suite's project. A suite that reruns other suites' files has no directory, so it needs a
 * unique root and depends on all of `test/`.
 */
function projectOf({ name, include }) {
  const project = {
    name,
    implicitDependencies: ['directory:packages/*'],
    targets: {
      e2e: {
        command: `node tools/test/main.mjs ${name}`,
        // Nx has already built the packages.
        options: { env: { TSERF_IS_BUILT: 'yes' } },
        dependsOn: ['^build'],
        inputs: [
          include ? '{workspaceRoot}/test/**/*' : 'default',
          '^default',
          'testTools',
          'shipped',
        ],
        // Concurrent suites would overload the machine or compete for the Docker Engine.
        parallelism: false,
        cache: true,
      },
    },
  };
  return [`test/${name}`, project];
}

export const createNodes = [
  'tools/test/suites.mjs',
  ([file]) => [[file, { projects: Object.fromEntries(suites.map(projectOf)) }]],
];
