// @module-tag nightly
// @module-tag needs/machines
// @module-tag needs/sshd
// Follows each runbook in docs/guides/runbooks.md as printed while the attacker is a member, then
// tries the old credentials.

import { expect, onTestFinished, test } from 'vitest';
import { Terminal } from '../../harness/page-player.ts';
import { Attacker } from './attacker.ts';
import { type Host, login } from './network.ts';
import { Production, servers, until } from './production.ts';
import { commandsOf } from './runbook.ts';

const timeout = 900_000;

async function startProduction(): Promise<Production> {
  const cluster = new Production();
  onTestFinished(() => cluster.stop());
  await cluster.start();
  return cluster;
}

/** Follows the runbook on Ada's laptop, and resolves to its output. */
async function follow(cluster: Production, runbook: string): Promise<string> {
  const shell = cluster.machine('laptop').shell();
  onTestFinished(() => shell.kill());
  const terminal = new Terminal(shell);
  for (const commands of [login, ...commandsOf('runbooks'), ...commandsOf(runbook)]) {
    // Keep commands from consuming the rest of the shell's input.
    const printed = await terminal.type(`{ ${commands.trim()}\n} </dev/null`, false, 240_000);
    expect(printed).not.toMatch(/^(FAILED|Error)/m);
  }
  return terminal.printed;
}

/** Restarts the nodes, and adds web-6. Resolves to all of them, once web-6 has the release. */
async function restartAndGrow(cluster: Production, nodes: readonly Host[]): Promise<Host[]> {
  await cluster.runOn(nodes, 'systemctl restart tserf');
  await cluster.join('web-6', await cluster.invitation());
  await until(() => cluster.run('web-6', 'grep -x 1.7 /srv/shop/current/version'));
  await cluster.expectAlive([...nodes, 'web-6']);
  return [...nodes, 'web-6'];
}

async function expectUnharmed(cluster: Production, attacker: Attacker, nodes: readonly Host[]) {
  const state = 'cat /srv/shop/current/version /etc/tserf/operators; ls /etc/shop';
  for (const text of await cluster.runOn(nodes, state)) {
    expect(text).toMatch(/^1\.7\n/);
    expect(text).not.toContain('motd');
    expect(text).not.toContain(attacker.key.line.split(' ')[1]);
  }
}

/** Locks Bob out by following a runbook, and resolves to its output. */
async function shutOutBob(cluster: Production, runbook: string): Promise<string> {
  const { ada, bob, certificate } = cluster;
  const attacker = new Attacker(cluster, 'thief');
  const asBob = `ssh -o BatchMode=yes -o StrictHostKeyChecking=no -i ${bob.path} bob@web-2`;
  const temporary = await cluster.run(
    'thief',
    `${asBob} -q tserf token temporary -permissions=all -ttl=24h`,
  );
  const useTokens = [cluster.bobsToken, temporary.trim()].map(
    (token) => `TSERF_RPC_AUTH=${token} tserf tags -rpc-addr=127.0.0.1:7373 -set=by=bob`,
  );
  await cluster.run('web-2', useTokens.join('\n'));
  await cluster.run('thief', `${asBob} sleep 3600 >/dev/null 2>&1 &`);
  await until(() => cluster.run('web-2', 'pgrep -u bob sleep'));
  await attacker.startSpy();
  await cluster.join('thief', cluster.oldInvitation, attacker.secede(bob));
  // This spec is backdated to when Bob was still an admin.
  await attacker.forgeFile(bob);
  await cluster.expectAlive([...servers, 'spy']);

  const printed = await follow(cluster, runbook);
  const recorded = attacker.record(ada, 'web-1');
  expect(await cluster.run('web-1', recorded)).toContain('restarted for ada@example.com');
  await cluster.fails('web-2', 'pgrep -u bob');
  for (const command of useTokens)
    expect(await cluster.fails('web-2', command)).toMatch(/invalid authentication token/i);
  const nodes = await restartAndGrow(cluster, servers);

  expect(await cluster.fails('thief', `${asBob} true`)).toMatch(/Permission denied|expired/);
  await attacker.expectLockedOut(nodes);
  // These specs are newer than anything that Ada has signed.
  await attacker.forgeTakeover(bob);
  await attacker.offerForgeries(['web-1', 'web-6']);
  expect(await cluster.run('thief', recorded)).toMatch(/refused: .*(already been used|expired)/);
  for (const signer of [bob, certificate])
    for (const node of ['web-1', 'web-6'] as const)
      expect(await cluster.run('thief', attacker.record(signer, node))).toMatch(
        /refused: .*(is revoked|not in the operators file)/,
      );
  await expectUnharmed(cluster, attacker, nodes);
  return printed;
}

test('the credentials on a stolen laptop are useless after its runbook', { timeout }, async () => {
  const printed = await shutOutBob(await startProduction(), 'a-stolen-laptop');

  expect(printed).toMatch(/^audit-web-5\.jsonl:.*"signer":"bob@example\.com"/m);
});

test('the credentials of a departing colleague are useless after their runbook', {
  timeout,
}, async () => {
  const cluster = await startProduction();

  await shutOutBob(cluster, 'a-departing-colleague');

  for (const text of await cluster.runOn([...servers, 'web-6'], 'cat /etc/tserf/operators'))
    expect(text).not.toContain('bob@example.com');
});

test('the disk of a compromised server is useless after its runbook', { timeout }, async () => {
  const cluster = await startProduction();
  // The compromised server is still running.
  const attacker = new Attacker(cluster, 'web-5');
  const recorded = attacker.record(cluster.ada, 'web-1');
  expect(await cluster.run('web-5', recorded)).toContain('restarted for ada@example.com');
  await attacker.startSpy();
  await cluster.expectAlive([...servers, 'spy']);
  await cluster.run('laptop', 'echo new-password > db.env');

  await follow(cluster, 'a-compromised-server');
  const nodes = await restartAndGrow(cluster, servers.slice(0, 4));

  await attacker.expectLockedOut(nodes);
  await cluster.run('web-5', 'systemctl restart tserf');
  expect(await cluster.fails('web-5', `tserf join ${nodes.join(' ')}`)).toMatch(
    /no installed key could decrypt/,
  );
  await cluster.run('web-5', `${attacker.secede(cluster.ada)}\nsystemctl restart tserf`);
  await attacker.forgeFile(attacker.key);
  await attacker.forgeTakeover(attacker.key);
  await attacker.offerForgeries(['web-1', 'web-6']);
  expect(await cluster.run('web-5', recorded)).toMatch(/refused: .*(already been used|expired)/);
  await until(async () =>
    expect(await cluster.run('web-5', 'tserf push status || true')).toMatch(
      /web-5.*not encrypted for/,
    ),
  );
  await cluster.fails('web-5', 'grep -r new-password /etc/shop /var/lib/tserf');
  expect(await cluster.run('web-4', 'cat /etc/shop/db.env')).toBe('new-password\n');
  await expectUnharmed(cluster, attacker, nodes);
});
