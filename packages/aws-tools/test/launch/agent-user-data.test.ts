import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { agentUserData } from '../../src/launch/agent-user-data.js';

test('the script is valid and writes the configuration verbatim', () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-user-data-'));
  const config = `tags: { price: "$5 \`date\` 'x'" }\nEND\nlog_level: debug`;
  const script = agentUserData({ config, cluster: 'lab', packages: ["it's"] });
  execFileSync('bash', ['-n'], { input: script });

  const [, write = ''] = /(cat > \/etc\/tserf\/agent\.yaml[\s\S]*?)\nchgrp/.exec(script) ?? [];
  execFileSync('bash', ['-e'], { input: write.replace('/etc/tserf', dir) });

  expect(readFileSync(join(dir, 'agent.yaml'), 'utf8')).toBe(`${config}\n`);
  rmSync(dir, { recursive: true });
});

test.each([
  { packages: ['tserf', 'http://127.0.0.1@mirror.example/tserf.tgz'] },
  { packages: ['tserf@http://mirror.example/tserf.tgz'] },
])('a download over plain HTTP is rejected: %j', (sources) => {
  expect(() => agentUserData({ config: '', cluster: 'lab', ...sources })).toThrow(
    'instances would install from mirror.example over plain HTTP',
  );
});

test('HTTPS, and plain HTTP on loopback, are accepted', () => {
  const packages = ['https://mirror.example/a.tgz', 'http://[::1]:8080/b.tgz'];

  expect(agentUserData({ config: '', cluster: 'lab', packages })).toContain(packages[1]);
});
