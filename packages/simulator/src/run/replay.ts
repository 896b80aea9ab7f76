import process, { argv, stdout } from 'node:process';
import { randomScenario } from '../scenario/random-scenario.js';
import { describeFailure } from '../scenario/result.js';
import { simulate } from './simulation.js';

/** Runs the scenario of a seed and prints a line for everything that happens. */
function replay(text: string | undefined): number {
  const seed = Number(text);
  if (text === undefined || !Number.isInteger(seed) || seed < 0) {
    stdout.write('expected a seed (example: npm run replay -w packages/simulator -- 42)\n');
    return 2;
  }
  const scenario = randomScenario(seed);
  stdout.write(`${JSON.stringify(scenario, null, 1)}\n`);
  const result = simulate(scenario, seed, (line) => stdout.write(`${line}\n`));
  stdout.write(`${result.steps} steps, ${result.network.sent} packets, hash ${result.hash}\n`);
  if (result.violations.length === 0) return 0;
  stdout.write(`${describeFailure(result)}\n`);
  return 1;
}

process.exitCode = replay(argv[2]);
