// @module-tag ci
import { setMaxListeners } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  type ProcessOptions,
  runProcess,
  shellProgram,
} from '../../../src/system/processes/run-process.js';
import { eventually, isRunning } from '../../running.js';

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-processes-'));
});
afterAll(() => rmSync(dir, { recursive: true }));

const platforms: [string, NodeJS.Platform][] = [['sockets', 'darwin']];
if (existsSync('/proc/self/fd')) platforms.unshift(['pipes', 'linux']);

describe.each(platforms)('over %s', (kind, platform) => {
  const { platform: own } = process;
  beforeAll(() => void Object.defineProperty(process, 'platform', { value: platform }));
  afterAll(() => void Object.defineProperty(process, 'platform', { value: own }));
  const running = new AbortController();
  setMaxListeners(0, running.signal);
  afterAll(() => running.abort());

  /** Runs a process. The default options are those of a Serf-style script. */
  async function run(
    script: string,
    options: Partial<ProcessOptions> = {},
    signal: AbortSignal = running.signal,
  ) {
    const { output, ...result } = await runProcess(
      {
        program: shellProgram(script),
        environment: process.env,
        input: new Uint8Array(),
        outputLimitBytes: 8_192,
        hasOwnGroup: false,
        waitsForOutput: true,
        ...options,
      },
      signal,
    );
    return { ...result, output: Buffer.from(output).toString() };
  }

  const limited = { hasOwnGroup: true, waitsForOutput: false } as const;

  test('output and errors are read in the order in which they were written', async () => {
    const script = 'cat; for i in 1 2 3; do echo out$i; echo err$i >&2; done; exit 3';

    expect(await run(script, { input: Buffer.from('a\0b\n') })).toEqual({
      end: { type: 'exited', code: 3 },
      output: 'a\0b\nout1\nerr1\nout2\nerr2\nout3\nerr3\n',
      writtenBytes: 34,
      inputError: undefined,
    });
  });

  test('the shell is /bin/sh, without arguments', async () => {
    expect(await run('echo "$0 $#"')).toMatchObject({ output: '/bin/sh 0\n' });
  });

  test('a signal is reported by its name', async () => {
    expect(await run('kill -SEGV $$')).toMatchObject({
      end: { type: 'signalled', signal: 'SIGSEGV' },
    });
  });

  test('a missing command gives the message and status of the shell', async () => {
    const { end, output } = await run('/nonexistent/command');

    expect(end).toEqual({ type: 'exited', code: 127 });
    expect(output).toMatch(/not found|No such file/);
  });

  test('a program without a shell gets its arguments as they are', async () => {
    const program = { file: 'printf', args: ['%s|', 'a b', '$HOME', '*'] };

    expect(await run('', { program })).toMatchObject({ output: 'a b|$HOME|*|' });
  });

  test('with ten megabytes of output, the tail and the total size are kept', async () => {
    const { output, writtenBytes } = await run('yes 0123456 | head -c 10000000; echo; echo end');

    expect(writtenBytes).toBe(10_000_005);
    expect(output).toHaveLength(8_192);
    expect(output.endsWith('\nend\n')).toBe(true);
  });

  test('a process does not have to read its input, however large it is', async () => {
    const input = new Uint8Array(1_000_000);

    expect(await run('echo done', { input })).toMatchObject({
      end: { type: 'exited', code: 0 },
      output: 'done\n',
    });
    expect(await run('exec 0<&-; sleep 0.2; echo done', { input })).toMatchObject({
      output: 'done\n',
      inputError: 'broken pipe',
    });
  });

  test('a short input that the process ignores is not an error', async () => {
    const runs = Array.from({ length: 20 }, () => run('exit', { input: Buffer.from('short') }));

    for (const { inputError } of await Promise.all(runs)) expect(inputError).toBeUndefined();
  });

  test('a megabyte of input arrives intact', async () => {
    const { output } = await run('wc -c', { input: new Uint8Array(1_000_000) });

    expect(output.trim()).toBe('1000000');
  });

  test('a process with a NUL byte in its environment is not started', async () => {
    const { end } = await run('true', { environment: { A: 'x\0y' } });

    expect(end).toEqual({ type: 'not started', reason: 'environment variable contains NUL' });
  });

  test('an unknown program is not started', async () => {
    const { end } = await run('', { program: { file: '/nonexistent/program', args: [] } });

    expect(end).toEqual({ type: 'not started', reason: 'no such file or directory' });
  });

  test('output is read until every process that holds it has closed it', async () => {
    const { output } = await run('(sleep 0.5; echo late) & echo early');

    expect(output).toBe('early\nlate\n');
  });

  test('without its own group, an aborted process keeps running', async () => {
    const file = join(dir, `aborted-${kind}`);
    const aborter = new AbortController();
    const result = run(`echo begun >${file}; sleep 0.5; echo over >>${file}`, {}, aborter.signal);
    await eventually(() => existsSync(file));

    aborter.abort();

    expect(await result).toMatchObject({ end: { type: 'aborted' } });
    await eventually(() => readFileSync(file, 'utf8') === 'begun\nover\n');
  });

  test('background processes left in the group are killed, not awaited', async () => {
    const file = join(dir, `grandchild-${kind}`);
    const script = `(echo $$ >/dev/null; exec sleep 600) & echo $! >${file}; echo fg`;

    expect(await run(script, limited)).toMatchObject({
      end: { type: 'exited', code: 0 },
      output: 'fg\n',
    });
    const pid = Number(readFileSync(file, 'utf8'));
    await eventually(() => !isRunning(pid));
  });

  test.each([true, false])(
    'an abort kills the whole group, including processes that ignore SIGTERM (waitsForOutput: %s)',
    async (waitsForOutput) => {
      const file = join(dir, `group-${kind}-${waitsForOutput}`);
      const script = `trap '' TERM; sleep 600 & echo waiting; echo $! >${file}; sleep 600; sleep 600`;
      const aborter = new AbortController();
      const result = run(script, { hasOwnGroup: true, waitsForOutput }, aborter.signal);
      await eventually(() => existsSync(file) && readFileSync(file, 'utf8') !== '');

      aborter.abort();

      expect((await result).output).toContain('waiting\n');
      const pid = Number(readFileSync(file, 'utf8'));
      await eventually(() => !isRunning(pid));
    },
  );

  test('a process that is aborted before its start never runs', async () => {
    const file = join(dir, `early-${kind}`);
    const aborter = new AbortController();
    const result = run(`echo >${file}`, limited, aborter.signal);

    aborter.abort();

    expect(await result).toMatchObject({ end: { type: 'aborted' } });
    expect(await run('true', limited, aborter.signal)).toMatchObject({ end: { type: 'aborted' } });
    expect(existsSync(file)).toBe(false);
  });

  test('concurrent processes do not mix up their streams', async () => {
    const runs = Array.from({ length: 20 }, (_, index) =>
      run('cat', { input: Buffer.from(`number ${index}`) }),
    );

    const outputs = (await Promise.all(runs)).map(({ output }) => output);

    expect(outputs).toEqual(Array.from({ length: 20 }, (_, index) => `number ${index}`));
  });

  if (kind === 'pipes') {
    test('the standard streams are pipes that can be opened by name', async () => {
      const script =
        'cat /dev/stdin; echo err >/dev/stderr; echo out >/dev/stdout; test -p /dev/stdin && echo pipe';

      expect(await run(script, { input: Buffer.from('in\n') })).toMatchObject({
        output: 'in\nerr\nout\npipe\n',
      });
    });
  }
});
