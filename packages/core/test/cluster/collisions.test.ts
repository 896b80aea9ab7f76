import { once } from 'node:events';
import { createServer } from 'node:net';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { freePort } from '../../../../test/harness/ports.js';
import { addressOf, shutDownAll, soon, start } from './nodes.js';

afterEach(shutDownAll);

test("a port that a node of this process has names that node, with Serf's error as the cause", async () => {
  const { port } = (await start('a')).bind;

  await expect(start('b', { bind: `0.0.0.0:${port}`, trustedNetwork: true })).rejects.toMatchObject(
    {
      code: 'ADDRESS_IN_USE',
      message: expect.stringContaining(
        `:${port} is already in use by the node 'a' in this process`,
      ),
      cause: {
        message:
          'Failed to create memberlist: could not set up network transport: failed to obtain an address: ' +
          `failed to start TCP listener on "0.0.0.0" port ${port}: ` +
          `listen tcp 0.0.0.0:${port}: bind: address already in use`,
      },
    },
  );
});

test('of two nodes that start at once on one port, the loser names the winner', async () => {
  const bind = `127.0.0.1:${await freePort()}`;

  const outcomes = await Promise.allSettled([start('a', { bind }), start('b', { bind })]);

  const winner = outcomes.find((outcome) => outcome.status === 'fulfilled')?.value;
  const error = outcomes.find((outcome) => outcome.status === 'rejected')?.reason;
  expect(error.message).toContain(`by the node '${winner?.name}' in this process`);
});

test('a node that has stopped, or has failed to start, is not blamed for its port', async () => {
  const port = await freePort();
  const bind = `127.0.0.1:${port}`;
  await (await start('stopped', { bind })).shutdown();
  const stranger = createServer().listen(port, '127.0.0.1');
  onTestFinished(() => void stranger.close());
  await once(stranger, 'listening');

  const outcomes = await Promise.allSettled([start('a', { bind }), start('b', { bind })]);

  const message =
    `${bind} is already in use by another process on this machine.\nStop it, or give this node ` +
    `its own name and port, such as { node: 'second', bind: '127.0.0.1:${port + 1}' }, and include the ports in \`join\`.`;
  expect(outcomes).toMatchObject([{ reason: { message } }, { reason: { message } }]);
});

test('a node without a logger warns that another has its name, and one with a logger only logs it', async () => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => emitWarning.mockRestore());
  const lines: string[] = [];
  const log = (text: string) => lines.push(text);
  const logged = await start('twin', { logger: { debug: log, info: log, warn: log, error: log } });

  await start('twin', { join: [addressOf(logged)] });

  await vi.waitFor(() => {
    expect(lines.join('\n')).toContain('Node name conflicts with another node');
    expect(emitWarning).toHaveBeenCalledExactlyOnceWith(
      expect.stringContaining(`The node at ${addressOf(logged)} is also named 'twin'`),
      'ClusterWarning',
    );
  }, soon);
  expect(lines.join('\n')).not.toContain('is also named');
});
