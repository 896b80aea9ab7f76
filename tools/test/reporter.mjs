// The Vitest reporter for `npm test`. Prints failures immediately and the duration of each file,
// and sends the counts to tools/test/main.mjs, which sums them across Vitest processes.
import { relative } from 'node:path';
import { root } from '../build/setup.mjs';
import { isAfter, runOf, tagProblem } from './runs.mjs';
import { readTestFile } from './test-files.mjs';

/** Tests slower than this are listed under their file. */
const slowTestMs = 20_000;

/** @typedef {{ passed: number, skipped: string[], failures: string[] }} Counts */

/** @implements {import('vitest/node').Reporter} */
export default class TestReporter {
  #logger;
  #namePattern;

  onInit(vitest) {
    this.#logger = vitest.logger;
    this.#namePattern = vitest.config.testNamePattern;
  }

  onUserConsoleLog({ content }) {
    console.log(content.trimEnd());
  }

  onTestCaseResult(test) {
    const { state, errors } = test.result();
    if (state === 'failed') this.#fail(`${titleOf(test.module)} > ${test.fullName}`, errors, test);
  }

  onTestModuleEnd(module) {
    // Report errors from imports and from hooks such as `beforeAll`.
    for (const group of [module, ...module.children.allSuites()]) {
      if (group.errors().length === 0) continue;
      const title = group === module ? titleOf(module) : `${titleOf(module)} > ${group.fullName}`;
      this.#fail(title, group.errors(), group);
    }

    const file = readTestFile(titleOf(module));
    for (const { tags, fullName } of module.children.allTests()) {
      const problem = tagProblem(tags, file);
      if (problem !== undefined) this.#fail(`${file.path} > ${fullName}: ${problem}`, []);
    }

    const passed = [...module.children.allTests('passed')];
    const skipped = [...module.children.allTests('skipped')].filter((test) => this.#isWanted(test));
    send({ passed: passed.length, skipped: skipped.map(skipNotice) });
    if (passed.length + skipped.length === 0 && module.ok()) return;

    const { duration, collectDuration } = module.diagnostic();
    const counts = `${passed.length} passed${skipped.length > 0 ? `, ${skipped.length} skipped` : ''}`;
    const mark = module.ok() ? '✓' : '✗';
    console.log(`${mark} ${seconds(collectDuration + duration)}  ${titleOf(module)} (${counts})`);
    for (const test of passed) {
      const ms = test.diagnostic()?.duration ?? 0;
      if (ms > slowTestMs) console.log(`  ${seconds(ms)}    ${test.fullName}`);
    }
  }

  onTestRunEnd(_modules, unhandledErrors) {
    for (const error of unhandledErrors) {
      const file = error.VITEST_TEST_PATH ? relative(root, error.VITEST_TEST_PATH) : 'Vitest';
      this.#fail(`${file}: unhandled error: ${error.message?.split('\n')[0]}`, [error]);
    }
  }

  /** Vitest also calls a test skipped if the command line has left it out. */
  #isWanted({ tags, fullName }) {
    if (isAfter(runOf(tags), process.env['TSERF_TEST_RUN'])) return false;
    return this.#namePattern?.test(fullName.replaceAll(' > ', ' ')) ?? true;
  }

  #fail(title, errors, { project } = {}) {
    console.log(`\nFAILED  ${title}`);
    for (const error of errors) this.#logger.printError(error, { project });
    send({ failures: [title] });
  }
}

function skipNotice(test) {
  const { note } = test.result();
  return `${titleOf(test.module)} > ${test.fullName}${note ? `: ${note}` : ''}`;
}

function send(/** @type {Partial<Counts>} */ counts) {
  process.send?.(counts);
}

function titleOf({ moduleId }) {
  return relative(root, moduleId);
}

function seconds(ms) {
  return `${(ms / 1_000).toFixed(1).padStart(5)} s`;
}
