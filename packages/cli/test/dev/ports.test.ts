import { createServer } from 'node:net';
import { expect, test } from 'vitest';
import { findPorts } from '../../src/dev/ports.js';

test('a range with a port in use shifts up by ten', async () => {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  const port = typeof address === 'object' && address !== null ? address.port : 0;

  const found = await findPorts(port - 1, 2);
  await new Promise((resolve) => server.close(resolve));

  expect(found).toBeGreaterThan(port);
  expect((found - port + 1) % 10).toBe(0);
});

test('it fails when no range fits below the highest port', async () => {
  await expect(findPorts(65_530, 9)).rejects.toThrow(
    'cannot find 9 consecutive free ports from 65530',
  );
});
