// Enforces repository rules that no other tool checks.
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { projectUrlProblem } from '../release/project-url.mjs';
import { releases } from '../release/released-commits.mjs';
import { deadReferences } from './check-references.mjs';
import { sampleProblems, samplesDir } from './check-samples.mjs';

const files = execFileSync('git', ['ls-files', '-z'], { encoding: 'utf8' })
  .split('\0')
  .filter(Boolean);
const problems = [];

/** Number of native timers allowed in each file. All of them have fixed delays. */
const fixedTimers = new Map([
  ['packages/agent/src/state/state-file.ts', 1],
  ['packages/agent/src/system/processes/run-job.ts', 1],
  ['packages/agent/src/node/tags/local-tags.ts', 2],
  ['packages/cli/src/dev/session.ts', 1],
  ['packages/cli/src/main/process.ts', 1],
  ['packages/client/src/rpc/connection.ts', 1],
  ['packages/core/src/common/ec2-metadata.ts', 1],
  ['packages/core/src/common/timer.ts', 1],
  ['packages/dashboard/src/page/agent/connection.ts', 2],
  ['packages/dashboard/src/page/agent/detail.ts', 1],
  ['packages/docker-tools/src/cluster/members.ts', 2],
  ['packages/docker-tools/src/engine/cli-connection.ts', 2],
  ['packages/docker-tools/src/engine/engine-error.ts', 1],
]);

for (const file of files) {
  if (/\.(png|jpg|ico|gz)$/.test(file)) continue;
  const text = readFileSync(file, 'utf8');
  if (/"resolved": "https?:/.test(text)) {
    problems.push(`${file} contains registry URLs; see .npmrc`);
  }
  if (/(^|\/)(utils?|helpers?|misc)\.[cm]?[jt]s$/.test(file)) {
    problems.push(`${file}: rename this file after its contents`);
  }
  if (/packages\/[^/]+\/src\/.*\.ts$/.test(file) && /\b(TODO|FIXME|XXX)\b/.test(text)) {
    problems.push(`${file} contains a TODO, FIXME or XXX marker`);
  }
  if (/^packages\/[^/]+\/src\//.test(file)) {
    const timers = text.match(/(?<![.\w`])setTimeout\b|AbortSignal\.timeout\(/g) ?? [];
    if (timers.length > (fixedTimers.get(file) ?? 0)) {
      problems.push(
        `${file}: Node's timers fire immediately for delays above 24.8 days; use after, pause, within or withSignal from @tserf/core/internal`,
      );
    }
  }
  const urlProblem = projectUrlProblem(file, text);
  if (urlProblem !== undefined) problems.push(urlProblem);
  problems.push(...deadReferences(file, text));
}

// Until the project owns its names on npm, they could resolve to someone else's packages.
const firstRelease = 'tools/release/first-release.patch';
const npmInstall = /npm (install|i|add)( --?[\w-]+)* (@tserf\/|tserf(?![\w-]))/;
for (const file of files) {
  if (file !== firstRelease && npmInstall.test(readFileSync(file, 'utf8')))
    problems.push(`${file} installs tserf from the npm registry; link to docs/guides/install.md`);
}
const applied = spawnSync('git', ['apply', '--recount', '--check', firstRelease]);
if (applied.status !== 0)
  problems.push(`${firstRelease} no longer applies; edit its lines to match:\n${applied.stderr}`);

const [, installerKey] = /^release_key='([^']*)'/m.exec(
  readFileSync('packaging/install.sh', 'utf8'),
);
const releaseFile = 'packages/core/src/common/release.ts';
if (/releaseKey = ['`]([^'`]*)/.exec(readFileSync(releaseFile, 'utf8'))?.[1] !== installerKey)
  problems.push(`${releaseFile} and packaging/install.sh must have the same release key`);

problems.push(...sampleProblems(samplesDir, releases));

// The packages are published together, so they share one version and pin each other exactly.
const manifests = files
  .filter((file) => /^packages\/[^/]+\/package\.json$/.test(file))
  .map((file) => ({ file, manifest: JSON.parse(readFileSync(file, 'utf8')) }));
const ours = new Map(manifests.map(({ manifest }) => [manifest.name, manifest.version]));
for (const { file, manifest } of manifests) {
  for (const [name, range] of Object.entries(manifest.dependencies ?? {})) {
    if (ours.has(name) && range !== ours.get(name)) {
      problems.push(
        `${file} depends on ${name}@${range}; the packages are published as ${ours.get(name)}`,
      );
    }
  }
}
// The root is the package that npm builds from the repository's URL.
if (JSON.parse(readFileSync('package.json', 'utf8')).version !== ours.get('tserf'))
  problems.push(`package.json must have the version of the packages, ${ours.get('tserf')}`);
if (new Set(manifests.map(({ manifest }) => manifest.engines?.node)).size > 1)
  problems.push('all packages must have the same "engines" as packages/cli, which is tested');

// Nx caches `dist`, so its contents must depend only on the declared build inputs.
const { buildTools } = JSON.parse(readFileSync('nx.json', 'utf8')).namedInputs;
for (const { file, manifest } of manifests) {
  const { build = '', bundle = '', typecheck = '' } = manifest.scripts ?? {};
  if (!build.startsWith('node ../../tools/build/clean-dist.mjs && ')) {
    problems.push(`${file}: the build must start with tools/build/clean-dist.mjs`);
  }
  for (const [, path] of `${build} ${bundle}`.matchAll(/\.\.\/\.\.\/(\S+)/g)) {
    if (buildTools.includes(`{workspaceRoot}/${path}`)) continue;
    problems.push(`${file}: the build uses ${path}; add it to buildTools in nx.json`);
  }
  if (typecheck.includes('tsc -b')) {
    problems.push(`${file}: typecheck must use "tsc -p", because "tsc -b" writes into dist`);
  }
}

for (const problem of problems) console.error(problem);
process.exit(problems.length > 0 ? 1 : 0);
