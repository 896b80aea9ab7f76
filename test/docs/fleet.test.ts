// @module-tag nightly
// @module-tag needs/debian-servers
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildRelease, removeServers } from '../harness/debian-servers.ts';
import { eventually } from '../harness/eventually.ts';
import { Laptop, on } from '../harness/laptop.ts';
import { blocksOf } from '../harness/pages.ts';
import { killAll } from '../harness/processes.ts';

/* Follows docs/guides/fleet.md. The tests build on each other. */

const hosts = ['web-1', 'web-2', 'db-1'];
const setup = `tserf setup ${hosts.map((host) => `ssh://root@${host}`).join(' ')} -config=fleet`;
const patiently = { withinMs: 90_000 };
const laptop = new Laptop();

beforeAll(async () => {
  await buildRelease();
  await Promise.all(hosts.map((host) => laptop.addServer(host)));
});
afterAll(async () => {
  await killAll();
  removeServers();
  laptop.remove();
});

test('the guide works from empty servers to an outage that is explained', async () => {
  let variables = 'export TSERF_IDENTITY=$PWD/key';
  let printed = '';
  for (const { language, text } of blocksOf('docs/guides/fleet.md')) {
    if (language === 'yaml') laptop.write(/^# (\S+)/.exec(text)?.[1] ?? '', text);
    else if (language === 'sh') {
      laptop.write('step', `${variables}\n${text}`);
      variables += `\n${/^servers=.*/m.exec(text)?.[0] ?? ''}`;
      printed = await laptop.run('sh -e step < /dev/null');
    } else
      for (const line of text.trim().split('\n')) expect(`\n${printed}`).toContain(`\n${line}`);
  }
}, 1_200_000);

const pluginFile = 'node_modules/tserf-greeter/dist/protocol.js';

test('an agent starts although its plugin has broken, and setup repairs it', async () => {
  on('web-2', `rm /etc/tserf/${pluginFile}; systemctl restart tserf`);

  await eventually(async () => {
    expect(await laptop.run('tserf status', 1)).toMatch(/web-2: .*cannot load 'tserf-greeter'/);
  }, patiently);
  await laptop.run(setup);

  await eventually(() => laptop.run('tserf status'), patiently);
});

test('setup refuses a version of a plugin that cannot be loaded', async () => {
  const state = () => hosts.map((host) => on(host, `pidof tserf; cat /etc/tserf/${pluginFile}`));
  const before = state();
  laptop.write(`fleet/${pluginFile}`, "import './missing.js';");

  expect(await laptop.run(setup, 1)).toContain("cannot load 'tserf-greeter'");

  expect(state()).toEqual(before);
});
