// @module-tag nightly
// @module-tag needs/debian-servers
// The port of an app under systemd. See docs/reference/app-runtime.md, "Ports".

import { beforeAll, expect, test } from 'vitest';
import { failureOf } from '../../harness/debian-servers.ts';
import { inside } from '../../harness/docker.ts';
import { eventually } from '../../harness/eventually.ts';
import { useAppServer } from './app-server.ts';

const { container } = useAppServer([
  { use: '@tserf/handlers/deploy', with: { apps: { shop: {}, blog: {} } } },
]);
const soon = { withinMs: 60_000, everyMs: 500 };
const sh = (command: string) => inside(container(), `set -e; cd /root\n${command}`);
const fails = (command: string) => failureOf(container(), `cd /root; ${command}`);
const write = (path: string, data: object) => `cat > ${path} <<'END'\n${JSON.stringify(data)}\nEND`;
const publishedPort = () => /shop:(\d+)/.exec(sh('tserf members'))?.[1];
const listen = (port = '$PORT', host = '127.0.0.1') =>
  `/usr/lib/tserf/node -e "http.createServer((_, page) => page.end('$DEPLOY_APP')).listen(${port}, '${host}')"`;

/** Writes a release, and returns the command that deploys it. */
function deploy(app: string, version: string, definition: object): string {
  sh(write('release/tserf.yaml', { drain: '1ms', healthy_for: '1ms', ...definition }));
  return `tserf deploy ${app} ${version} ./release`;
}

beforeAll(() => {
  sh('mkdir release');
  sh(deploy('shop', '1', { run: listen(), health: { http: '/', every: '1s' } }));
});

test('an app keeps its port through a restart of the agent, and despite a secret named PORT', async () => {
  const port = publishedPort();
  sh('systemctl restart tserf');
  await eventually(() => sh('tserf deploy status shop'), soon);

  const output = sh('echo 8000 | tserf secret set -new-recipients=accept shop PORT 2>&1');

  expect(output).toContain('the secret PORT has no effect');
  expect(publishedPort()).toBe(port);
  expect(sh(`curl -fsS http://127.0.0.1:${port}/`)).toBe('shop');
});

test("another app's listener fails the health check, and stops a deploy before it installs", async () => {
  const port = publishedPort();
  const reason = `port ${port} is taken by a process of the user tserf-app-blog`;
  sh(deploy('blog', '1', { run: listen(port, '127.0.0.2') }));

  await eventually(() => expect(fails('tserf deploy status shop')).toContain(reason), soon);
  expect(fails(deploy('shop', '2', { run: listen() }))).toContain(reason);
  expect(sh('ls /var/lib/tserf-apps/shop/releases')).toBe('1');
});

test("a secret is masked where a build's output is cut, and where the journal splits a line", () => {
  sh('echo qqqqzzzz | tserf secret set -new-recipients=accept -no-restart blog TOKEN');
  const run = 'printf "%049148d$TOKEN!\\n" 0; exec sleep infinity';
  const build = 'printf "$TOKEN%03996d" 0; false';

  expect(fails(deploy('blog', '2', { run, build }))).toContain('***000');
  sh(deploy('blog', '3', { run }));
  expect(sh('tserf logs blog')).toContain('***!');
});

test('an app that listens on all IPv4 addresses is not disturbed by a listener on IPv6', () => {
  sh(deploy('shop', '3', { run: listen('$PORT', '0.0.0.0') }));
  const options = `{ port: ${publishedPort()}, host: '::', ipv6Only: true }`;

  sh(
    deploy('blog', '4', { run: `/usr/lib/tserf/node -e "net.createServer().listen(${options})"` }),
  );

  expect(sh(deploy('shop', '4', { run: listen('$PORT', '0.0.0.0') }))).toContain('succeeded');
});
