// @module-tag nightly
// @module-tag needs/history
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { Agent, type CommandLine, call, tserf } from '../harness/agents.ts';
import { killAll } from '../harness/processes.ts';
import { releasedClone } from '../harness/released.ts';

test("exec's JSON has an old node's output, and null for what that node can't tell", async () => {
  const { tserf: path } = await releasedClone('c8ce94a5');
  const old: CommandLine = { kind: 'tserf', command: process.execPath, before: [path] };
  const dir = mkdtempSync(join(tmpdir(), 'tserf-old-exec-'));
  onTestFinished(() => killAll().then(() => rmSync(dir, { recursive: true })));
  const ada = TestKey.make(dir, 'ada');
  const operators = join(dir, 'operators');
  writeFileSync(operators, `ada namespaces="*@tserf" ${ada.line}\n`);
  const handlers = [{ use: '@tserf/handlers/exec' }];
  const config = { data_dir: dir, operators, trust_domain: 'test', handlers };
  writeFileSync(join(dir, 'agent.json'), JSON.stringify(config));
  const file = `-config-file=${dir}/agent.json`;
  const first = await Agent.start(old, { node: 'old', flags: [file] });
  const { rpc } = await Agent.start(tserf, { node: 'new', flags: [file, `-join=${first.gossip}`] });
  const flags = [`-rpc-addr=${rpc}`, `-identity=${ada.path}`, '-stdin=none', '-format=json'];

  const { code, stdout } = await call(tserf, 'exec', ...flags, 'echo out; exit 3');

  const lines = stdout.trim().split('\n');
  const failed = { result: 'failed', reason: 'exit status 3' };
  expect(new Set(lines.map((line) => JSON.parse(line)))).toEqual(
    new Set([
      { nodes: ['new'], output: 'out\n', stdout: 'out\n', stderr: '' },
      { nodes: ['old'], output: 'out\n', stdout: null, stderr: null },
      { nodes: ['new'], ...failed, exit_status: 3 },
      { nodes: ['old'], ...failed, exit_status: null },
    ]),
  );
  expect(code).toBe(1);
});
