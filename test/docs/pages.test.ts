// @module-tag ci
// @module-tag needs/namespaces
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { play, type Reading } from '../harness/page-player.ts';
import { pages } from '../harness/pages.ts';

/*
 * Runs the commands and scripts on every documentation page as printed, and compares their output.
 * Each page gets two simulated machines. Every skipped block has a stated reason.
 */

const untilUp = 'until tserf members; do sleep 1; done';

/**
 * For pages that write to /var/tmp, which the simulated machine would otherwise share with the
 * host.
 */
const privateVarTmp = 'mount -t tmpfs none /var/tmp';

const otherShells =
  'each line is for another shell; tested in test/platforms/shell-completion.test.ts';

const largerCluster = 'output from a larger cluster';

/** What a new user reads first. */
const firstReadings: readonly Reading[] = [
  {
    page: 'README.md',
    skip: {
      'npm start': 'installs and builds this repository, which the test setup has done',
      'npm install': 'tested in test/packaging/one-command.test.ts',
      'tserf setup': 'needs a server; tested in test/apps/main-path.test.ts',
      'tserf docker': 'needs Docker and AWS; tested in test/docker and test/aws',
    },
    prints: { "from '@tserf/core'": /^hello world$/m },
  },
  {
    page: 'docs/guides/getting-started.md',
    skip: { 'npm start': 'installs and builds this repository, which the test setup has done' },
  },
];

const otherReadings: readonly Reading[] = [
  { page: 'docs/guides/events-and-queries.md' },
  {
    page: 'docs/guides/joining.md',
    skip: { "tserf aws peers 'provider=aws": 'needs AWS; tested in test/aws/join.test.ts' },
  },
  {
    page: 'docs/reference/http.md',
    given: `tserf dev > dev.log &
      ${untilUp}`,
    prints: { '/api/query': /"answers":\[\{"node":"dev-/, httpApp: /\["web-1"\]/ },
  },
  { page: 'docs/guides/leader.md' },
  {
    page: 'docs/guides/operators.md',
    skip: {
      'cert-authority,': 'an operators file without real keys',
      'ada@example.com: *@tserf': 'output of a command that the page only describes',
      'none: revoked': largerCluster,
      'web-2.jsonl:17': 'output for a tampered audit log',
    },
  },
  {
    page: 'docs/guides/access.md',
    skip: {
      'sudo usermod': 'needs the service; tested in test/servers/package.test.ts',
      'SERF_RPC_AUTH=': 'needs Serf; tested in test/serf/access.test.ts',
    },
  },
  { page: 'docs/internals/performance.md' },
  {
    page: 'docs/guides/uptime.md',
    mayFail: { 'notify test': 'there is no internet' },
    skip: {
      'NODE   SERVICE': 'the number format depends on timing',
      'notes is degraded': 'it shows a larger cluster',
    },
  },
  { page: 'docs/guides/maintenance.md' },
  {
    page: 'docs/plugins/config-push.md',
    given: privateVarTmp,
    mayFail: { '"color": blue': 'the page pushes an invalid file' },
    skip: {
      'New recipients': 'needs signed commands; tested in test/plugins/pushed-secrets.test.ts',
      '{% assign': 'a template, not a command',
    },
  },
  {
    page: 'docs/guides/writing-plugins.md',
    // The wrapper answers its own query, and passes on the others.
    before: {
      '// hello.mjs': `tserf query platform | grep ': linux'; tserf query load json | grep ': [[{]'`,
    },
  },
  { page: 'docs/guides/plugin-background.md' },
  { page: 'docs/guides/plugin-calls.md' },
  { page: 'docs/guides/testing-plugins.md' },
  {
    page: 'docs/guides/publishing-plugins.md',
  },
  { page: 'packages/handlers/README.md' },
  {
    page: 'docs/guides/handlers.md',
    before: {
      'Error invoking script': `
        tserf leave
        printf 'sleep 2; echo no space left on /srv; exit 1' > deploy.sh; chmod +x deploy.sh
        echo '{"handlers": [{"name": "deploy", "script": "./deploy.sh", "on": "user:deploy"}],' \
          '"event_handlers": ["user:deploy=./deploy.sh"]}' > agent.json
        tserf agent -node=b -bind=127.0.0.1:5100 -log-level=warn -config-file=agent.json > b.log &
        ${untilUp}; tserf event deploy; sleep 5; cat b.log`,
      'slow, execution': 'cat b.log',
    },
  },
  {
    page: 'docs/reference/handler-rules.md',
    skip: { 'web-1\t10.0.0.5': 'input of a script; tested in test/serf/handlers.test.ts' },
  },
  {
    page: 'docs/guides/encryption.md',
    mayFail: { 'kill -9': 'the page expects an error until the killed node is marked as failed' },
  },
  {
    page: 'docs/reference/configuration.md',
    hasRemoteAgent: true,
    given: `
      printf '{\n  "node_name": "web-1"\n}\n' | tee base.json > /etc/serf/base.json
      echo 'tags: { version: 1.10 }' > web.yaml`,
    answers: ['node_name: web-1 # base.json:2:3'],
    before: {
      "Error decoding 'web.yaml'": `
        printf 'nodename: web-1\nbind: 7946\n' > web.yaml
        tserf agent -config-file=web.yaml || true`,
      'tserf config check -elsewhere base.json': `echo 'tags: { role: web }' > web.yaml`,
      'Caught signal: hangup': `
        tserf agent -config-file=web.yaml -bind=127.0.0.1:5100 > web.log &
        ${untilUp}
        printf 'tags: { role: db }\nlog_level: DEBUG\nprofile: wan\nrpc_auth: secret\n' > web.yaml
        kill -HUP $!; sleep 3; cat web.log; tserf leave`,
    },
  },
  {
    page: 'docs/guides/migrating.md',
    hasRemoteAgent: true,
    given: `echo '{"node_name": "web-1", "snapshot_path": "/var/lib/serf/snapshot"}' > /etc/serf/agent.json`,
  },
  { page: 'packages/cli/README.md' },
  { page: 'docs/reference/cli/README.md', skip: { 'tserf completion': otherShells } },
  {
    page: 'packages/agent/README.md',
    prints: { runAgent: /Log data will now stream in/ },
  },
  {
    page: 'packages/client/README.md',
    given: `tserf agent -node=web-1 -bind=127.0.0.1 > web.log &
      ${untilUp}`,
    before: { 'client.events(': '(sleep 3; tserf event deploy v1.2) &' },
    prints: { 'client.events(': /^deploy v1.2$/m },
  },
  { page: 'packages/core/README.md' },
  {
    page: 'packages/simulator/README.md',
    skip: { 'npm run replay': 'runs for half a minute in the root of the repository' },
  },
  { page: 'examples/handlers/README.md', given: 'cp examples/handlers/* .' },
  {
    page: 'examples/embed/README.md',
    skip: {
      'api-2 has': 'output of an interactive session; tested in test/docs/embedding.test.ts',
    },
  },
  {
    page: 'docs/plugins/deploy.md',
    given: privateVarTmp,
    mayFail: { 'tserf deploy shop 1.1': 'the page deploys a broken release' },
  },
];

/** Pages that this file does not run, each with the reason or the test that runs it. */
const testedElsewhere = {
  'docs/internals/architecture.md': 'has a diagram only',
  'docs/internals/observer.md': 'has no blocks',
  'docs/internals/releasing.md': 'would publish a release',
  'docs/internals/testing.md': 'the nightly and weekly runs have its commands',
  'docs/internals/decisions.md': 'has no blocks',
  'docs/reference/differences.md': 'has no blocks',
  'docs/reference/glossary.md': 'has no blocks',
  'docs/guides/runbooks.md': 'test/docs/runbooks/runbooks.test.ts',
  'docs/guides/security.md': 'has no blocks',
  'docs/reference/plugin-options.md': 'has no commands in blocks',
  'docs/reference/app-definition.md': 'has no commands in blocks',
  'docs/reference/app-runtime.md': 'has no blocks',
  'docs/reference/deploy-rules.md': 'has no blocks',
  'docs/reference/signed-commands.md': 'has no blocks',
  'docs/guides/deploying.md': 'has a diagram only',
  'docs/guides/operating-apps.md': 'has no commands in blocks',
  'docs/guides/containers-and-services.md': 'test/apps/containers/deploy.test.ts',
  'docs/reference/plugin-api.md': 'has no blocks',
  'docs/reference/plugin-packages.md': 'has no blocks',
  'docs/reference/test-kit.md': 'has no blocks',
  'docs/reference/status.md': 'has no blocks',
  'docs/reference/service.md': 'needs start-stop-daemon and the user tserf',
  'docs/reference/errors.md': 'has no blocks',
  'docs/guides/proxies.md': 'has no blocks',
  'docs/reference/metrics.md': 'has no blocks',
  'docs/guides/orchestrators.md': 'has no blocks',
  'docs/internals/gossip.md': 'has diagrams only',
  'docs/internals/threat-model.md': 'has no blocks',
  'docs/guides/troubleshooting.md': 'has no blocks',
  'docs/plugins/cache-pool.md': 'test/plugins/cache-pool.test.ts',
  'docs/plugins/caddy.md': 'test/servers/caddy.test.ts',
  'docs/plugins/dns.md': 'test/plugins/dns.test.ts',
  'docs/plugins/exec.md': 'test/agent/operators.test.ts',
  'docs/plugins/load-balancer.md': 'test/plugins/load-balancer.test.ts',
  'docs/plugins/notify.md': 'test/docs/haproxy.test.ts',
  'docs/plugins/uptime.md': 'test/plugins/uptime.test.ts',
  'docs/guides/changing-servers.md': 'test/servers/setup.test.ts',
  'docs/guides/install.md': 'test/servers/package.test.ts and test/packaging',
  'docs/guides/service.md': 'test/servers/service.test.ts',
  'docs/guides/upgrading.md': 'test/upgrades/newest-release.test.ts',
  'docs/reference/platforms.md': 'needs other systems',
  'docs/guides/fleet.md': 'test/docs/fleet.test.ts',
  'docs/guides/haproxy-and-nginx.md': 'test/docs/haproxy-first-deploy.test.ts and haproxy.test.ts',
  'docs/guides/one-server.md': 'test/docs/tutorial.test.ts',
  'docs/guides/backup.md': 'test/docs/backup.test.ts',
  'docs/guides/recipes.md': 'test/docs/recipes.test.ts',
  'docs/guides/laptop-and-ci.md': 'test/agent/ssh.test.ts',
  'docs/guides/aws.md': 'test/aws/page.test.ts',
  'packages/aws-tools/README.md': 'test/packaging/pack.test.ts',
  'docs/guides/docker.md': 'test/docker/commands.test.ts',
  'packages/docker-tools/README.md': 'test/packaging/pack.test.ts',
  'docs/guides/writing-commands.md': 'test/packaging/global.test.ts',
  'packages/rollout/README.md': 'test/packaging/install.test.ts',
  'packages/signing/README.md': 'test/packaging/install.test.ts',
  'packages/command/README.md': 'test/packaging/install.test.ts',
  'docs/guides/embedding.md': 'test/docs/embedding.test.ts',
  'docs/guides/embedding-recipes.md': 'test/docs/embedding.test.ts',
  'docs/guides/calls.md': 'test/docs/embedding.test.ts',
  'docs/guides/testing-services.md': 'test/docs/embedding.test.ts',
  'docs/reference/library.md': 'test/docs/embedding.test.ts',
  'docs/guides/dashboard.md': 'test/dashboard/real-agent.test.ts',
  'packages/dashboard/README.md': 'test/packaging/install.test.ts',
  'docs/guides/secrets.md': 'test/apps/rollouts/secrets.test.ts',
  'docs/reference/rpc.md': 'test/docs/rpc-page.test.ts',
  'docs/reference/aws.md': 'has no blocks',
  'docs/reference/docker.md': 'has no blocks',
  'docs/reference/files.md': 'has no blocks',
  'docs/reference/push-rules.md': 'has no blocks',
  'docs/reference/rollout-output.md': 'has no blocks',
  'docs/reference/secret-rules.md': 'has no blocks',
  'docs/reference/stability.md': 'has no blocks',
  'examples/README.md': 'test/docs/examples.test.ts',
  'examples/cache-pool/README.md': 'test/docs/examples.test.ts',
  'examples/chat/README.md': 'test/docs/examples.test.ts',
  'examples/compose/README.md': 'test/docker/compose.test.ts',
  'examples/swarm/README.md': 'test/docker/swarm.test.ts',
  'examples/kubernetes/README.md': 'test/docker/kubernetes.test.ts',
  'examples/demo/README.md': 'test/docs/demo.test.ts',
  'examples/containers/README.md': 'test/docs/examples.test.ts',
  'examples/dashboard/README.md': 'test/dashboard/http-api.test.ts',
  'examples/deploy/README.md': 'test/docs/examples.test.ts',
  'examples/dns/README.md': 'test/docs/examples.test.ts',
  'examples/feature-flags/README.md': 'test/docs/examples.test.ts',
  'examples/load-balancer/README.md': 'test/docs/examples.test.ts',
  'examples/observability/README.md': 'test/docs/examples.test.ts',
  'examples/notes/README.md': 'has no blocks',
  'examples/quota/README.md': 'test/docs/examples.test.ts',
  'examples/service-discovery/README.md': 'test/docs/examples.test.ts',
};

const dirs: string[] = [];
afterAll(() => {
  for (const dir of dirs) rmSync(dir, { recursive: true, force: true });
});

test('every page is either run or listed as an exception', () => {
  const played = [...firstReadings, ...otherReadings].map(({ page }) => page);
  const read = [...played, ...Object.keys(testedElsewhere)];
  expect(read.sort()).toEqual([...pages].sort());
});

describe.concurrent('as printed', () => {
  test.each(firstReadings)('$page', playInNewDirectory);
  test.each(otherReadings)('$page', { tags: ['nightly'] }, playInNewDirectory);
});

async function playInNewDirectory(reading: Reading): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-page-'));
  dirs.push(dir);

  await play(reading, dir);
}
