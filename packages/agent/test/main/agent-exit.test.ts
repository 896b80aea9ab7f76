// @module-tag ci
import { Worker } from 'node:worker_threads';
import { Client } from '@tserf/client';
import { describe, expect, test, vi } from 'vitest';
import { freePort } from '../../../../test/harness/ports.js';
import {
  configured,
  eventually,
  local,
  RunningAgent,
  silentListener,
  streaming,
} from '../running.js';

// Most of the time is spent waiting.
vi.setConfig({ testTimeout: 120_000, maxConcurrency: 4 });

describe.concurrent('signals', () => {
  async function running(config = '{}'): Promise<RunningAgent> {
    const agent = new RunningAgent({ ...local('a'), ...configured('json', config) });
    await agent.until(streaming);
    return agent;
  }

  test.each([
    ['SIGINT', '{}', 0, 'interrupt', true],
    ['SIGTERM', '{}', 1, 'terminated', false],
    ['SIGINT', '{"skip_leave_on_interrupt":true}', 1, 'interrupt', false],
    ['SIGTERM', '{"leave_on_terminate":true}', 0, 'terminated', true],
  ] as const)('%s with %s exits with %d', async (signal, config, code, word, leaves) => {
    const agent = await running(config);

    agent.signal(signal);

    expect(await agent.exitCode).toBe(code);
    expect(agent.stdout).toContain(`==> Caught signal: ${word}\n`);
    expect(agent.stdout.includes('Gracefully shutting down agent...')).toBe(leaves);
    expect(agent.stdout.includes('[WARN] serf: Shutdown without a Leave')).toBe(!leaves);
  });

  test.each(['SIGINT', 'SIGTERM', 'SIGHUP'] as const)(
    '%s during the leave makes the agent exit immediately with 1',
    async (second) => {
      const agent = await running();

      // Send both signals together, because a node without peers leaves within milliseconds.
      agent.signal('SIGINT');
      agent.signal(second);

      expect(await agent.exitCode).toBe(1);
      expect(agent.stdout.match(/Caught signal/g)).toHaveLength(1);
      expect(agent.stdout).not.toContain('Error');
    },
  );

  test('SIGUSR1 prints the metrics', async () => {
    const agent = await running();

    agent.signal('SIGUSR1');

    await eventually(() => /^memberlist\.node\.instances\.alive: 1$/m.test(agent.stderr));
    agent.signal('SIGTERM');
    expect(await agent.exitCode).toBe(1);
  });

  test('a signal during a slow join makes the agent exit with 1', async () => {
    await using silent = await silentListener();
    const agent = new RunningAgent({
      ...local('a'),
      profile: 'wan',
      join: [`127.0.0.1:${silent.port}`],
    });
    await agent.until('==> Joining cluster');

    agent.signal('SIGINT');

    expect(await agent.exitCode).toBe(1);
    expect(agent.stdout).toContain(
      '==> Caught signal: interrupt\n==> The agent was stopped before startup completed\n',
    );
  });

  test('an agent that is stopped during a join tells the members it knows that it is leaving', async () => {
    await using silent = await silentListener();
    const port = await freePort();
    const rpc = await freePort();
    const rpcOfSecond = await freePort();
    const first = new RunningAgent({
      ...local('a'),
      bind: `127.0.0.1:${port}`,
      'rpc-addr': `127.0.0.1:${rpc}`,
    });
    await first.until(streaming);
    const second = new RunningAgent({
      ...local('b'),
      profile: 'wan',
      'rpc-addr': `127.0.0.1:${rpcOfSecond}`,
      join: [`127.0.0.1:${port}`, `127.0.0.1:${silent.port}`],
    });
    await second.until('==> Joining cluster');
    await using b = await Client.connect({ address: `127.0.0.1:${rpcOfSecond}` });
    await eventually(async () => (await b.members()).length === 2);

    second.signal('SIGINT');

    expect(await second.exitCode).toBe(1);
    await using a = await Client.connect({ address: `127.0.0.1:${rpc}` });
    await eventually(async () =>
      (await a.members()).some(({ name, status }) => name === 'b' && status === 'left'),
    );

    first.signal('SIGTERM');
    await first.exitCode;
  });

  test('a signal before the engine has started stops the agent', async () => {
    const agent = new RunningAgent(local('a'));

    agent.signal('SIGTERM');

    expect(await agent.exitCode).toBe(1);
    expect(agent.stdout).toContain(
      '==> Caught signal: terminated\n==> The agent was stopped before startup completed\n',
    );
  });
});

describe.concurrent('other exits', () => {
  test('a leave over RPC makes the agent exit with 0', async () => {
    const rpc = await freePort();
    const agent = new RunningAgent({ ...local('a'), 'rpc-addr': `127.0.0.1:${rpc}` });
    await agent.until(streaming);

    await using client = await Client.connect({ address: `127.0.0.1:${rpc}` });
    await client.leave();

    expect(await agent.exitCode).toBe(0);
    expect(agent.stdout).toContain('[INFO] agent.ipc: Graceful leave triggered\n');
  });

  test('a leave over RPC also stops the agent during a join', async () => {
    await using silent = await silentListener();
    const rpc = await freePort();
    const agent = new RunningAgent({
      ...local('a'),
      profile: 'wan',
      'rpc-addr': `127.0.0.1:${rpc}`,
      join: [`127.0.0.1:${silent.port}`],
    });
    await agent.until('==> Joining cluster');

    await using client = await Client.connect({ address: `127.0.0.1:${rpc}` });
    await client.leave();

    expect(await agent.exitCode).toBe(0);
    expect(agent.stdout).not.toContain('Error');
  });

  test('an agent that loses its name to another member exits with 1', async () => {
    const port = await freePort();
    // The `local` profile allows one second for a join, which a busy machine can exceed.
    const patient = (node: string) => ({ ...local(node), profile: 'lan' });
    const holders = [new RunningAgent({ ...patient('a'), bind: `127.0.0.1:${port}` })];
    await holders[0]?.until(streaming);
    const join = [`127.0.0.1:${port}`];
    holders.push(
      new RunningAgent({ ...patient('b'), join }),
      new RunningAgent({ ...patient('c'), join }),
    );
    for (const holder of holders) await holder.until(streaming);

    const rival = new RunningAgent({ ...patient('a'), join });

    expect(await rival.exitCode).toBe(1);
    expect(rival.stdout).toMatch(
      /==> Error: another member is also named 'a' .* \(give each member a unique name\)\n/,
    );
    for (const holder of holders) holder.signal('SIGTERM');
    await Promise.all(holders.map(({ exitCode }) => exitCode));
  });

  test('with a retry limit of 1, the agent tries twice and exits with 1', async () => {
    const dead = await freePort();
    const agent = new RunningAgent({
      ...local('a'),
      'retry-join': [`127.0.0.1:${dead}`],
      'retry-interval': '1s',
      'retry-max': 1,
    });

    expect(await agent.exitCode).toBe(1);
    expect(
      agent.stdout.match(/\[INFO\] agent: Joining cluster\.\.\.\(replay: false\)\n/g),
    ).toHaveLength(2);
    expect(agent.stdout).toMatch(
      /\[WARN\] agent: Join failed: 1 error occurred:\n\t\* failed to join .*: connection refused\n\n, retrying in 1s\n/,
    );
    expect(agent.stdout).toContain('[ERR] agent: maximum retry join attempts made, exiting\n');
    expect(agent.stdout).not.toContain('Caught signal');
  });

  test('the agent stops retrying after a successful join', async () => {
    const port = await freePort();
    const agent = new RunningAgent({
      ...local('b'),
      'retry-join': [`127.0.0.1:${port}`],
      'retry-interval': '1s',
    });
    await agent.until('retrying in 1s');
    const first = new RunningAgent({ ...local('a'), bind: `127.0.0.1:${port}` });

    await agent.until('[INFO] agent: Join completed. Synced with 1 initial agents\n');

    for (const each of [first, agent]) each.signal('SIGTERM');
    expect(await Promise.all([first.exitCode, agent.exitCode])).toEqual([1, 1]);
  });

  test('a signal stops the agent while it waits for the next retry', async () => {
    const dead = await freePort();
    const agent = new RunningAgent({
      ...local('a'),
      'retry-join': [`127.0.0.1:${dead}`],
      'retry-interval': '720h',
    });
    await agent.until('retrying in 1s');

    agent.signal('SIGINT');

    expect(await agent.exitCode).toBe(0);
  });
});

test('when the engine fails, the agent prints an error and exits with 1', async () => {
  const posted = vi.spyOn(Worker.prototype, 'postMessage');
  const agent = new RunningAgent(local('a'));
  await agent.until(streaming);

  const engine = posted.mock.contexts[0] as unknown as Worker;
  posted.mockRestore();
  await engine.terminate();

  expect(await agent.exitCode).toBe(1);
  expect(agent.stdout).toMatch(/\n==> Error: .*the engine stopped.* \(start the agent again\)\n/);
});
