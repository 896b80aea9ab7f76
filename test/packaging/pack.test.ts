// @module-tag ci
// @module-tag serial
// @module-tag needs/build-tools
// @module-tag needs/docker
// @module-tag needs/moto
// @module-tag needs/namespaces
// Follows the instructions of `npm run pack` in empty projects.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { npm } from '../../tools/release/npm-packages.mjs';
import { startMoto } from '../aws/moto.ts';
import { cli } from '../docker/cli.ts';
import { docker } from '../harness/docker.ts';
import { buildNodeImage } from '../harness/docker-images.ts';
import { root } from '../harness/pages.ts';
import { killAll, run } from '../harness/processes.ts';
import { Project } from './project.ts';

const workshop = mkdtempSync(join(tmpdir(), 'tserf-pack-'));
/** The oldest and the newest supported version of `@types/node`. */
const typesVersions = ['26.0.0', '26'];

/** Each uses the packages that its key names. */
const uses: Readonly<Record<string, (project: Project) => Promise<void>>> = {
  async core(project) {
    expect(await project.runExample('packages/core/README.md')).toContain('api-1 alive');
  },
  async 'agent handlers'(project) {
    expect(await runAgents(project, 'agent')).toContain('web-1: hello, Ada');
    expect(await runAgents(project, 'handlers')).toMatch(/web-1: .* used/);
  },
  async cli(project) {
    const output = await runAgents(project, 'cli');

    expect(output).toMatch(/'web-2': .* used/);
  },
  async 'docker-tools'(project) {
    const base = 'tserf-test/node-for-pack';
    buildNodeImage(base);
    onTestFinished(() => void docker('image', 'rm', '--force', base));
    expect(await cli('image', 'build', `-base=${base}`)).toMatchObject({ code: 0 });

    const output = await project.runExample('packages/docker-tools/README.md');

    expect(output).toMatch(/detected after \d+/);
  },
  async 'aws-tools'(project) {
    const moto = await startMoto();
    onTestFinished(() => moto.stop());

    const output = await project.runExample('packages/aws-tools/README.md', {
      environment: moto.environment,
    });

    expect(output).toMatch(/my-test-003 has \d+\./);
  },
};

const runAgents = (project: Project, name: string) =>
  project.runExample(`packages/${name}/README.md`, {
    environment: { HOME: project.dir },
    isIsolated: true,
  });

const pack = (...names: readonly string[]) =>
  run('npm', ['run', `--prefix=${root}`, 'pack', '--', ...names]);

beforeAll(async () => {
  for (const version of typesVersions)
    await npm('install', `--prefix=${join(workshop, version)}`, `@types/node@${version}`);
});

afterAll(async () => {
  await killAll();
  for (const dir of [workshop, join(root, 'packed')]) rmSync(dir, { recursive: true, force: true });
});

test('an unknown name is refused, with a list of the packages', async () => {
  const { code, stderr } = await pack('core', 'docker');

  expect(stderr).toMatch(/Unknown package "docker"\.\s+Packages: .*docker-tools/);
  expect(code).toBe(1);
});

for (const [names, use] of Object.entries(uses)) {
  // These two bring all the stable entry points with them.
  const tags = names === 'agent handlers' ? [] : ['nightly'];

  describe(names, { tags }, () => {
    let instructions: string;

    beforeAll(async () => {
      const { code, stdout, stderr } = await pack(...names.split(' '));
      expect(code, stderr).toBe(0);
      instructions = stdout;
    });

    describe.each(['npm', 'pnpm'] as const)('with %s', (manager) => {
      let project: Project;
      let requests: readonly string[];

      beforeAll(async () => {
        project = new Project(workshop);
        requests = await project.follow(instructions, manager);
      });

      test('the registry is asked only for third-party packages', () => {
        expect(requests).toContain('/re2js');
        expect(requests.filter((path) => path.includes('tserf'))).toEqual([]);
      });

      test('the example in the README runs', () => use(project));

      test.each(typesVersions)('the types compile with @types/node %s', (version) =>
        project.checkTypes(join(workshop, version)),
      );
    });
  });
}
