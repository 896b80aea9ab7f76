import { networkInterfaces } from 'node:os';

/** The name of the loopback interface: `lo` on Linux, `lo0` on macOS. */
export const loopback =
  Object.entries(networkInterfaces()).find(([, addresses]) =>
    addresses?.some(({ address }) => address === '127.0.0.1'),
  )?.[0] ?? 'lo';
