import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { SetupLog } from '../../src/setup/setup-log.js';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-log-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

test('keeps earlier runs, and logs the reason and rollback steps of a failed run', () => {
  const file = join(dir, 'setup.log');
  const started = { name: 'start', subject: 'lab-001', detail: '10.1.0.2', tookMs: 7 } as const;
  const first = new SetupLog(file, 'run one');
  first.step({ name: 'create', subject: 'lab-001', tookMs: undefined });
  first.step({ name: 'create', subject: 'lab-001', detail: '7093858e60e4', tookMs: 5 });
  first.step(started);
  first.ready([{ index: 1, node: 'lab-001', containerId: '', address: '10.1.0.2', veth: 'veth1' }]);
  const second = new SetupLog(file, 'run two');
  second.step({ name: 'undo', subject: 'lab-001', tookMs: undefined });
  second.step({ name: 'undo', subject: 'lab-001', detail: undefined, tookMs: 5 });
  second.failed('no image', undefined);

  const text = readFileSync(file, 'utf8')
    .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, 'TIME')
    .replaceAll(/"\d{8}-\d{6}"/g, '"DATE"');
  expect(text).toBe(`Log date: "DATE"
=====================
run one

Container ID: 7093858e60e4
TIME create  lab-001 5ms
TIME start   lab-001 7ms 10.1.0.2
TIME map     lab-001 veth1
TIME ready   1/1 alive on all, 0.0s

Log date: "DATE"
=====================
run two

failed: no image
undo lab-001

`);
});
