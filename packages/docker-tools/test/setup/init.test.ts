import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { initCluster } from '../../src/setup/init.js';
import { fakeEngine } from '../support/fake-engine.js';

const id = '1'.repeat(64);
const network = { Networks: { 'tserf-lab': { IPAddress: '172.18.0.2' } } };

/** Returns the output of `tserf members` in the engine's multiplexed format. */
function membersOutput(): Buffer {
  const output = Buffer.from('{"members":[{"name":"lab-001","status":"alive"}]}');
  const head = Buffer.from([1, 0, 0, 0, 0, 0, 0, output.length]);
  return Buffer.concat([head, output]);
}

/** Creates a fake engine with a one-container cluster whose network is gone. */
const engine = () =>
  fakeEngine({
    'GET /containers/json': [
      {
        Id: id,
        State: 'running',
        Ports: [],
        Labels: {
          'tserf.cluster': 'lab',
          'tserf.index': '1',
          'tserf.settings': '{"image":"serf"}',
        },
        NetworkSettings: network,
      },
    ],
    [`GET /containers/${id}/json`]: {
      Id: id,
      Name: '/lab-001',
      Path: 'serf',
      Args: ['agent'],
      State: { Running: true, Pid: 0 },
      Config: { Env: null },
      HostConfig: {},
      NetworkSettings: network,
    },
    'GET /images/serf/json': { Id: 'sha256:1', Config: {} },
    'GET /networks': [],
    'GET /volumes': { Volumes: [] },
    'POST /networks/create': { Id: 'new' },
    'DELETE /networks/new': {},
    [`POST /containers/${id}/exec`]: { Id: 'members' },
    'POST /exec/members/start': membersOutput(),
    'GET /exec/members/json': { ExitCode: 0 },
  });

function temporaryDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-init-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

test('creates nothing if setup.db cannot be written to the directory', async () => {
  const { docker, requests } = await engine();
  const dir = temporaryDir();
  mkdirSync(join(dir, 'setup.db.new'));

  const creation = initCluster(docker, 'lab', 1, { image: 'serf' }, { dir });

  await expect(creation).rejects.toMatchObject({
    code: 'INVALID',
    message: expect.stringContaining(`cannot write to ${dir}`),
  });
  expect(requests).toEqual([]);
});

test("creates nothing if setup.db is another program's file", async () => {
  const { docker, requests } = await engine();
  const dir = temporaryDir();
  writeFileSync(join(dir, 'setup.db'), 'SQLite format 3');

  const creation = initCluster(docker, 'lab', 1, { image: 'serf' }, { dir });

  await expect(creation).rejects.toThrow('move it away');
  expect([requests, readFileSync(join(dir, 'setup.db'), 'utf8')]).toEqual([[], 'SQLite format 3']);
});

test('creates nothing if it cannot be told what setup.db is', async () => {
  const { docker, requests } = await engine();
  const dir = temporaryDir();
  symlinkSync('setup.db', join(dir, 'setup.db'));

  const creation = initCluster(docker, 'lab', 1, { image: 'serf' }, { dir });

  await expect(creation).rejects.toThrow('ELOOP');
  expect(requests).toEqual([]);
});

test('rolls back if the final write of setup.db fails', async () => {
  const { docker, requests } = await engine();
  const dir = temporaryDir();
  mkdirSync(join(dir, 'setup.db'));

  const creation = initCluster(docker, 'lab', 1, { image: 'serf' }, { dir });

  await expect(creation).rejects.toMatchObject({ code: 'FAILED', rolledBack: ['tserf-lab'] });
  expect(requests.at(-1)?.line).toBe('DELETE /networks/new');
  expect(readFileSync(join(dir, 'setup.log'), 'utf8')).toMatch(/^undo tserf-lab$/m);
  expect(readdirSync(dir).sort()).toEqual(['setup.db', 'setup.log']);
});

test('rolls back if setup.log becomes unwritable', async () => {
  const { docker } = await engine();
  const dir = temporaryDir();
  const log = join(dir, 'setup.log');
  const onStep = () => {
    rmSync(log, { recursive: true });
    mkdirSync(log);
  };

  const creation = initCluster(docker, 'lab', 1, { image: 'serf' }, { dir, onStep });

  await expect(creation).rejects.toMatchObject({ code: 'FAILED', rolledBack: ['tserf-lab'] });
});
