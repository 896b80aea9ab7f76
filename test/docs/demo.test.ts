// @module-tag ci
// @module-tag needs/script
import { join } from 'node:path';
import headless from '@xterm/headless';
import { expect, test } from 'vitest';
import { devSandbox } from '../harness/dev.ts';
import { eventually } from '../harness/eventually.ts';
import { blocksOf, root } from '../harness/pages.ts';
import { Running } from '../harness/processes.ts';

/** With the default profile, a busy machine's agents would seem to have failed. */
const demo = [join(root, 'tools/run/example.mjs'), 'demo', '-profile=lan'];

test("without a terminal, the demo tells its page's story, keeps running, and leaves nothing", async () => {
  const { env, flags, inSecondTerminal, expectNothingLeft } = await devSandbox();
  const dev = new Running(process.execPath, [...demo, ...flags], env);
  await dev.printed(/keeps running| error /, 300_000);

  const [, story] = blocksOf('examples/demo/README.md');
  let rest = dev.stdout;
  for (const line of story?.text.trim().split('\n') ?? ['the page has no story']) {
    expect(rest).toContain(line);
    rest = rest.slice(rest.indexOf(line));
  }
  // The warning that dev-3 is behind takes a few seconds to be withdrawn.
  const expectUp = async () => {
    const { code, stdout } = await inSecondTerminal(dev.stdout, 'tserf status');
    expect(code, stdout).toBe(0);
  };
  await eventually(expectUp, { withinMs: 15_000 });
  const push = 'tserf push examples/demo/sale.txt -path=/banner.txt';
  const { code, stdout } = await inSecondTerminal(dev.stdout, `${push} && tserf status`);
  expect(code, stdout).toBe(0);
  expect(stdout).toContain('succeeded on 3 nodes');

  dev.signal('SIGINT');
  expect(await dev.exited).toBe(0);
  await expectNothingLeft();
});

test('at 80 by 24, each key shows its command and its effect, even with the first node down', {
  tags: ['nightly'],
}, async () => {
  const { env, flags, expectNothingLeft } = await devSandbox();
  const terminal = new headless.Terminal({ cols: 80, rows: 24, allowProposedApi: true });
  const words = [process.execPath, ...demo, ...flags].map((word) => `'${word}'`);
  const line = `stty cols 80 rows 24; exec ${words.join(' ')}`;
  const dev = new Running('script', ['-qefc', line, '/dev/null'], env, 'pipe');
  dev.child.stdout?.on('data', (text) => terminal.write(text));
  const rowAt = (_: unknown, row: number) =>
    terminal.buffer.active.getLine(row)?.translateToString(true);
  async function press(keys: string, ...patterns: RegExp[]) {
    dev.child.stdin?.write(keys);
    const check = () => {
      const screen = Array.from({ length: 24 }, rowAt).join('\n');
      for (const pattern of patterns) expect(screen).toMatch(pattern);
    };
    await eventually(check, { withinMs: 120_000 });
  }

  await press('', /examples\/demo\/agent\.yaml/, /v1 succeeded on 3 nodes/, /q quit$/);
  await press('b', /\$ tserf deploy .*v2 examples\/demo\/broken-site/, /Error: cannot build/);
  await press(
    '1d',
    /\$ tserf deploy .*v3/,
    /on 2 of 3 nodes/,
    /dev-1 +failed +v1/,
    /dev-3 +alive +v3/,
  );
  await press('p', /\$ tserf push/, /txt \w+ succeeded/, /dev-3 +alive +v3 +Welcome!/);
  await press('1', /dev-1 +alive +v3 +Welcome!/);
  await press('q', /The cluster has stopped/);

  expect(await dev.exited).toBe(0);
  await expectNothingLeft();
});
