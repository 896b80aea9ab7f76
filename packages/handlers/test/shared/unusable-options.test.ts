import { parseOptionsFile } from '@tserf/agent/experimental';
import { expect, test } from 'vitest';
import { parseDefinition } from '../../src/deploy/app/definition.js';

const pool = 'service: web, file: /a';

test.each([
  ['uptime', 'checks: { web: 127.0.0.1:8080 }', "'checks.web': would run an address"],
  ['uptime', 'disk: ""', "'disk' must not be empty"],
  ['deploy', 'apps: { a: { dir: /a, health: localhost:80/up } }', 'http://localhost:80/up?'],
  ['deploy', 'apps: { a: { image: https://ghcr.io/a } }', 'not a URL'],
  ['config-push', 'files: [{ path: /a, health: db:5432 }]', 'tcp://db:5432?'],
  ['config-push', 'files: [{ path: /etc/nginx/ }]', 'add * or **'],
  ['config-push', 'files: [{ path: "/etc/*.{conf,ini}" }]', 'matches no file'],
  ['config-push', 'files: [{ path: /etc//a }]', 'matches no file'],
  ['load-balancer', 'service: a, haproxy: { socket: lb:9999, backend: a }', 'a Unix socket'],
  ['cache-pool', `${pool}, select: {}, port: "8080"`, 'without quotes'],
  ['cache-pool', `${pool}, weight: "5"`, "'weight' is read as the name of a tag"],
  ['cache-pool', `${pool}, listen: localhost`, "'listen': expected an address"],
  ['cache-pool', `${pool}, settings: { servers: a }`, "must not have 'servers'"],
  ['cache-pool', `${pool}, json: /a`, "must not be the same as 'file'"],
  ['dns', 'zone: a.internal, port_tag: "80"', "'port_tag' is read as the name of a tag"],
  ['notify', 'ntfy: { topic: https://ntfy.sh/a }', "a URL belongs in 'server'"],
  ['notify', 'webhook: { url: http://a/, headers: { Api Key: a } }', 'the name of a header'],
])('%s refuses %s', async (name, options, message) => {
  const { default: plugin } = await import(`../../src/${name}/index.ts`);

  await expect(parseOptionsFile('a.yaml', `{ ${options} }`, plugin.options)).rejects.toThrow(
    message,
  );
});

test('an address in tserf.yaml is refused without suggesting a URL', async () => {
  await expect(parseDefinition(Buffer.from('health: localhost:$PORT/up'))).rejects.toThrow(
    /^tserf.yaml:1:1: 'health' must be a path, such as \/up, or a command$/,
  );
});
