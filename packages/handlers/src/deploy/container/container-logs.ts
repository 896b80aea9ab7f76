import { PassThrough } from 'node:stream';
import { pause } from '@tserf/agent/experimental';
import type { LogLine, LogOptions } from '../app/app.js';
import type { Docker } from './docker.js';

/** How often to poll a stopped or missing container while following. */
const retryMs = 500;

/**
 * The number of consecutive failures to tolerate, since `docker logs` also fails briefly while a
 * container is being replaced.
 */
const failuresLimit = 5;

/** How long a single `docker logs --follow` runs. The next one resumes where it stopped. */
const followLimitMs = 86_400_000;

/** Lines are truncated to this many characters. */
const lineLimit = 65_536;

/** Docker's timestamps always have nine decimal places, so they sort as strings. */
const linePattern = /^(\d{4}-[\d-]{5}T[\d:]{8}\.\d{9}Z) (.*)$/s;

/**
 * Yields the output of the first of these containers that exists. When following, it continues
 * across container replacements.
 */
export async function* containerLogs(
  docker: Docker,
  names: readonly string[],
  { lines, follows, signal }: LogOptions,
): AsyncGenerator<LogLine> {
  async function existing(): Promise<string | undefined> {
    for (const name of names) if (await docker.imageIn(name, signal)) return name;
    return undefined;
  }
  const beganAt = new Date().toISOString();
  let range = `--tail=${lines}`;
  let newest = '';
  for (let failures = 0; !signal.aborted; await pause(retryMs, signal)) {
    // Docker takes an unknown name such as `db` for the start of another container's ID.
    const name = await existing();
    if (name === undefined) {
      if (!follows) return;
      range = `--since=${newest || beganAt}`;
      continue;
    }
    const seenUntil = newest;
    const words = ['logs', '--timestamps', range, ...(follows ? ['--follow'] : []), name];
    try {
      for await (const line of outputOf(docker, words, signal)) {
        // Lines without a timestamp come from the CLI itself.
        const [, time, text = ''] = linePattern.exec(line) ?? [];
        if (time === undefined || time <= seenUntil) continue;
        if (time > newest) newest = time;
        // Docker repeats the timestamp every 16 KiB, where it could split a secret.
        yield { atMs: Date.parse(time), text: text.replaceAll(`${time} `, '') };
      }
      failures = 0;
    } catch (error) {
      failures = follows && (await existing()) !== name ? 0 : failures + 1;
      if (!follows || failures === failuresLimit) throw error;
    }
    if (!follows) return;
    range = `--since=${newest || beganAt}`;
  }
}

/** Yields a command's output lines as they arrive, with backpressure. */
async function* outputOf(docker: Docker, words: readonly string[], signal: AbortSignal) {
  const output = new PassThrough({ encoding: 'utf8' });
  const closing = new AbortController();
  const finished = docker
    .run(words, AbortSignal.any([signal, closing.signal]), {
      name: "'docker logs'",
      timeoutMs: followLimitMs,
      onOutput: (chunk) =>
        new Promise((resolve) => output.write(Buffer.from(chunk), () => resolve())),
    })
    .then(
      () => undefined,
      (error: Error) => error,
    )
    .finally(() => output.end());
  let rest = '';
  try {
    for await (const text of output) {
      const lines = `${rest}${text}`.split('\n').map((line) => line.slice(0, lineLimit));
      rest = lines.pop() ?? '';
      yield* lines;
    }
    const error = await finished;
    if (error !== undefined) throw error;
    yield rest;
  } finally {
    closing.abort();
  }
}
