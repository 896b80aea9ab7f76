// @module-tag nightly
// @module-tag needs/debian-servers
import { beforeAll, expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { shop, soon, useAppServer } from './app-server.ts';

const { sh, deploy } = useAppServer();

/** Records each signal, and takes a second to finish. */
const app = `const fs = require('fs');
  const path = process.env.HOME + '/' + process.argv[2];
  process.on('SIGTERM', () => {
    fs.appendFileSync(path, ' SIGTERM');
    setTimeout(() => {
      fs.writeSync(1, 'bye\\n');
      fs.appendFileSync(path, ' finished');
      process.exit();
    }, 1000);
  });
  fs.writeFileSync(path, 'ready');
  setInterval(() => {}, 1000);`;

/** Its worker must hear from nobody else. */
const master = `const worker = require('child_process').fork('app.js', ['master']);
  process.on('SIGTERM', () => setTimeout(() => worker.kill(), 300));`;

const commands = {
  plain: 'node app.js plain',
  exec: 'exec node app.js exec',
  nested: `sh -c 'bash -c "node app.js nested; true"'`,
  lines: 'echo starting\nnode app.js lines\necho " went on" >> ~/lines',
  npm: 'npm start',
  'npm-exec': 'exec npm run direct',
  piped: 'node app.js piped | cat',
  trap: `node app.js trap & trap 'sleep 0.3; kill $!' TERM; wait`,
  master: 'node master.js',
};

const wsgi = `import os, time
def app(environ, start_response):
    open(os.path.expanduser("~/requested"), "w").close()
    time.sleep(2)
    start_response("200 OK", [])
    return [b"complete"]`;

beforeAll(async () => {
  await sh('apt-get install -y nodejs npm python3-venv');
  const scripts = { start: 'node app.js npm', direct: 'exec node app.js npm-exec' };
  await deploy(
    {
      build: 'python3 -m venv venv && venv/bin/pip install gunicorn',
      run: {
        ...commands,
        web: 'venv/bin/gunicorn --bind :$PORT --workers 2 wsgi:app',
        stubborn: "trap '' TERM; sleep infinity",
      },
      stop_timeout: '8s',
    },
    {
      'app.js': app,
      'master.js': master,
      'wsgi.py': wsgi,
      'package.json': JSON.stringify({ scripts }),
    },
  );
});

/** Resolves to how long it took, in milliseconds. */
async function stop(name: string): Promise<number> {
  const fromMs = performance.now();
  await sh(`systemctl stop tserf-app-run-${name}@shop`);
  return performance.now() - fromMs;
}

test.each(Object.entries(commands))('%s: %j gets one SIGTERM, and time to finish', async (name) => {
  await eventually(() => sh(`grep ready ${shop}/shared/${name}`), soon);

  expect(await stop(name)).toBeLessThan(8_000);

  expect(await sh(`cat ${shop}/shared/${name}`)).toBe('ready SIGTERM finished');
});

test('gunicorn finishes a slow request', async () => {
  const response = sh('curl -fsS http://127.0.0.1:8000/');
  await eventually(() => sh(`ls ${shop}/shared/requested`), soon);

  await stop('web');

  expect(await response).toBe('complete');
});

test('a process that ignores SIGTERM is killed after stop_timeout', async () => {
  const tookMs = await stop('stubborn');

  expect(tookMs).toBeGreaterThan(8_000);
  expect(tookMs).toBeLessThan(20_000);
  expect(await sh('tserf logs shop -process=stubborn')).toContain("after its 'stop_timeout'");
});
