import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, expect } from 'vitest';
import { serfBinaries } from '../../../tools/test/components.mjs';
import { serfUnderTest, tserf } from '../../harness/agents.ts';
import type { Finished } from '../../harness/processes.ts';
import type { Case } from './cases.ts';
import { normalForm } from './normal-form.ts';
import { runCase, type Target } from './run-case.ts';

/*
 * The output and exit codes of each Serf version are recorded, so these tests don't need Serf. If
 * SERF_UNDER_TEST is set, they run that binary instead. `npm run record` also saves its output to
 * recorded/.
 */

/**
 * Every result that Serf produced for one case. There is more than one if the output depends on
 * timing.
 */
type Answers = readonly Finished[];
type Recording = Record<string, Answers>;

const dir = fileURLToPath(new URL('./recorded/', import.meta.url));
const isLive = process.env['SERF_UNDER_TEST'] !== undefined;
const isRecording = process.env['RECORD'] !== undefined;
const attempts = 12;

/** Compares tserf's output with Serf's. `subject` is the filename prefix of the recordings. */
export class SerfAnswers {
  readonly #subject: string;
  readonly #recordings: readonly Recording[];
  readonly #liveAnswers: Recording = {};

  constructor(subject: string) {
    this.#subject = subject;
    this.#recordings = isLive
      ? [this.#liveAnswers]
      : readdirSync(dir)
          .filter((file) => file.startsWith(`${subject}-`))
          .map((file) => JSON.parse(readFileSync(join(dir, file), 'utf8')));
    if (isRecording) afterAll(() => this.#write());
  }

  /**
   * `title` is the case's key in the recordings. `hidden` is text that varies between runs, such as
   * a path.
   */
  async expectSame(title: string, one: Case, target?: Target, hidden = target?.rpc): Promise<void> {
    const ask = async (line: typeof tserf) => {
      const answer = await runCase(line, one, target);
      const stable = hidden === undefined ? answer : withoutText(answer, hidden);
      return normalForm(stable, one.form ?? 'exact');
    };
    for (let attempt = 1; attempt <= attempts; attempt += 1) {
      if (isLive)
        this.#liveAnswers[title] = withAnswer(this.#liveAnswers[title], await ask(serfUnderTest()));
      const ours = await ask(tserf);
      const isSame = this.#recordings.every((each) => includes(each[title], ours));
      if (isSame && !(isRecording && one.isLive)) return;
      if (one.isLive && attempt < attempts) continue;
      for (const each of this.#recordings) {
        if (!includes(each[title], ours)) expect(ours).toEqual(each[title]?.[0]);
      }
    }
  }

  #write(): void {
    const binary = serfBinaries.find(({ path }) => path === resolve(serfUnderTest().command));
    if (!isLive || binary === undefined)
      throw new Error(
        `set SERF_UNDER_TEST to ${serfBinaries.map(({ path }) => path).join(' or ')}`,
      );
    const file = join(dir, `${this.#subject}-${binary.id}.json`);
    // Keep the cases that this run has left out.
    const earlier: Recording = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {};
    const sorted = Object.entries({ ...earlier, ...this.#liveAnswers }).sort(([a], [b]) =>
      a < b ? -1 : 1,
    );
    mkdirSync(dir, { recursive: true });
    writeFileSync(file, `${JSON.stringify(Object.fromEntries(sorted), null, 2)}\n`);
  }
}

function withAnswer(answers: Answers = [], answer: Finished): Answers {
  return includes(answers, answer) ? answers : [...answers, answer];
}

function includes(answers: Answers | undefined, answer: Finished): boolean {
  return answers?.some((each) => JSON.stringify(each) === JSON.stringify(answer)) ?? false;
}

function withoutText({ code, stdout, stderr }: Finished, text: string): Finished {
  return {
    code,
    stdout: stdout.replaceAll(text, 'HIDDEN'),
    stderr: stderr.replaceAll(text, 'HIDDEN'),
  };
}
