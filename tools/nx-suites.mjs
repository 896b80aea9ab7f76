// An Nx plugin that makes a project with the target `e2e` of each end-to-end suite: `npx nx e2e docker`.
import { suites } from './suites.mjs';

/** A suite that repeats the files of others has no directory, so it needs a root of its own and depends on all of `test/`. */
function projectOf({ name, include }) {
  const project = {
    name,
    implicitDependencies: ['directory:packages/*'],
    targets: {
      e2e: {
        command: `node tools/test.mjs ${name}`,
        // Nx has built the packages.
        options: { env: { TSERF_IS_BUILT: 'yes' } },
        dependsOn: ['^build'],
        inputs: [
          include ? '{workspaceRoot}/test/**/*' : 'default',
          '^default',
          'testTools',
          'shipped',
        ],
        // Two suites at once would overload the machine, or share the Docker Engine.
        parallelism: false,
        cache: true,
      },
    },
  };
  return [`test/${name}`, project];
}

export const createNodes = [
  'tools/suites.mjs',
  ([file]) => [[file, { projects: Object.fromEntries(suites.map(projectOf)) }]],
];
