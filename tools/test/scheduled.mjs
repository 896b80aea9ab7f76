// `npm run test:nightly` and `npm run test:weekly` run the steps in steps.mjs. With arguments, as in
// `npm run test:nightly -- fuzz guides`, they run only those steps, and `--list` prints the names.
// A failing step doesn't stop the others.
import { spawnSync } from 'node:child_process';
import { prepare, root } from '../build/setup.mjs';
import { remediesFor } from './needs.mjs';
import { steps } from './steps.mjs';

const [run, ...args] = process.argv.slice(2);
const names = Object.keys(steps[run]);
if (args.join() === '--list') {
  console.log(names.join('\n'));
  process.exit(0);
}
const unknown = args.find((name) => !names.includes(name));
if (unknown !== undefined) {
  console.error(`Unknown step '${unknown}'. The ${run} steps are: ${names.join(', ')}`);
  process.exit(2);
}
await prepare();

const results = (args.length > 0 ? args : names).map((name) => {
  console.log(`\n━━ ${name} ━━`);
  const startMs = Date.now();
  const { reports = [], ...step } = steps[run][name];
  const hasPassed = runStep(step);
  const findings = reports.filter((command) => !succeeds(command));
  return { name, hasPassed, findings, minutes: ((Date.now() - startMs) / 60_000).toFixed(1) };
});
console.log('');
for (const { name, hasPassed, findings, minutes } of results) {
  console.log(`${hasPassed ? 'passed' : 'FAILED'}  ${minutes.padStart(4)} min  ${name}`);
  for (const command of findings) console.log(`        look into the failures of: ${command}`);
}
process.exitCode = results.every(({ hasPassed }) => hasPassed) ? 0 : 1;

function runStep({ commands, tags = [] }) {
  const remedies = remediesFor(tags);
  if (remedies.length > 0) console.error(`This step cannot run: ${remedies.join('; ')}`);
  return remedies.length === 0 && commands.map(succeeds).every(Boolean);
}

function succeeds(command) {
  console.log(`$ ${command}`);
  return spawnSync(command, { shell: true, cwd: root, stdio: 'inherit' }).status === 0;
}
