import { mkdirSync } from 'node:fs';
import type { Node, SampleCluster } from './sample-cluster.ts';

const dirApps = ['shop', 'api', 'legacy', 'trial'];
export const containerApps = ['blog', 'docs', 'forum', 'wiki', 'mail'];

/**
 * Writes the files of a node that has never run.
 *
 * Each start of an app appends its version and secrets to `NODE/started/APP`. An app with `dir` then
 * waits while `NODE/hold` exists. The version `broken` is unhealthy.
 */
export function writeNodeFiles(
  cluster: SampleCluster,
  node: Node,
  { operators, keyring }: { readonly operators: string; readonly keyring: string },
): void {
  const dir = cluster.path(node);
  const timing = { health_timeout: '2s', healthy_for: '1ms' };
  const dirApp = (app: string) => ({
    dir: `${dir}/apps/${app}`,
    after: `echo $DEPLOY_VERSION $TOKEN $KEPT $DROPPED >> ${dir}/started/${app}; while test -e ${dir}/hold; do sleep 0.1; done`,
    health: 'test $DEPLOY_VERSION != broken',
    ...timing,
    ...(app === 'shop' && {
      migrate: `echo $DEPLOY_VERSION >> ${cluster.path('migrations')}`,
      env: { CURRENCY: 'EUR' },
      shared: ['uploads'],
    }),
  });
  const apps = Object.fromEntries([
    ...dirApps.map((app) => [app, dirApp(app)]),
    ...containerApps.map((app) => [app, { image: `sample/${app}`, drain: '1ms', ...timing }]),
  ]);
  const push = { root: dir, files: [{ path: '/etc/**' }] };
  const greeter = {
    name: 'greeter',
    on: 'user:greet',
    once: true,
    script: `echo $SERF_USER_LTIME >> ${dir}/greetings`,
  };
  const config = {
    node_name: node,
    tags: { role: 'web' },
    http_addr: cluster.addressesOf(node).http,
    data_dir: `${dir}/data`,
    snapshot_path: `${dir}/snapshot`,
    keyring_file: `${dir}/keyring`,
    operators: `${dir}/etc/operators`,
    revoked_keys: `${dir}/etc/revoked_keys`,
    trust_domain: 'sample',
    startup_grace: '0s',
    handlers: [
      { use: '@tserf/handlers/deploy', with: node.startsWith('web') ? { apps } : {} },
      { use: '@tserf/handlers/config-push', with: push },
      greeter,
    ],
  };
  cluster.write(`${node}/agent.json`, JSON.stringify(config));
  cluster.write(`${node}/keyring`, keyring, 0o600);
  cluster.write(`${node}/etc/operators`, operators);
  cluster.write(`${node}/etc/revoked_keys`, '');
  for (const name of ['started', 'containers']) mkdirSync(cluster.path(node, name));
}
