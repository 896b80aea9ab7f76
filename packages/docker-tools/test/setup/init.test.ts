import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { initCluster } from '../../src/index.js';
import { fakeEngine } from '../support/fake-engine.js';

const id = '1'.repeat(64);
const network = { Networks: { 'tserf-lab': { IPAddress: '172.18.0.2' } } };

/** What `tserf members` prints, as the engine passes on the output of a program. */
function membersOutput(): Buffer {
  const output = Buffer.from('{"members":[{"name":"lab-001","status":"alive"}]}');
  const head = Buffer.from([1, 0, 0, 0, 0, 0, 0, output.length]);
  return Buffer.concat([head, output]);
}

/** The only container of a cluster that has lost its network. */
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

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'tserf-init-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

test('makes nothing if the folder cannot have a setup.db', async () => {
  const { docker, requests } = await engine();
  const folder = temporaryFolder();
  mkdirSync(join(folder, 'setup.db.new'));

  const making = initCluster(docker, 'lab', 1, { image: 'serf' }, { dir: folder });

  await expect(making).rejects.toMatchObject({
    code: 'INVALID',
    message: expect.stringContaining(`cannot write to ${folder}`),
  });
  expect(requests).toEqual([]);
});

test('removes what it has created if setup.db cannot be written in the end', async () => {
  const { docker, requests } = await engine();
  const folder = temporaryFolder();
  mkdirSync(join(folder, 'setup.db'));

  const making = initCluster(docker, 'lab', 1, { image: 'serf' }, { dir: folder });

  await expect(making).rejects.toMatchObject({ code: 'FAILED', rolledBack: ['tserf-lab'] });
  expect(requests.at(-1)?.line).toBe('DELETE /networks/new');
  expect(readFileSync(join(folder, 'setup.log'), 'utf8')).toMatch(/^undo tserf-lab$/m);
  expect(readdirSync(folder).sort()).toEqual(['setup.db', 'setup.log']);
});

test('removes what it has created if setup.log cannot be written any more', async () => {
  const { docker } = await engine();
  const folder = temporaryFolder();
  const log = join(folder, 'setup.log');
  const onStep = () => {
    rmSync(log, { recursive: true });
    mkdirSync(log);
  };

  const making = initCluster(docker, 'lab', 1, { image: 'serf' }, { dir: folder, onStep });

  await expect(making).rejects.toMatchObject({ code: 'FAILED', rolledBack: ['tserf-lab'] });
});
