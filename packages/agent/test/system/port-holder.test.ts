import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { portRemedy } from '../../src/system/port-holder.js';

test.runIf(existsSync('/proc/net/udp'))(
  'the holder of a UDP port is named, but only for its own address',
  async () => {
    const socket = createSocket('udp4').bind(0, '127.0.0.2');
    onTestFinished(() => void socket.close());
    await once(socket, 'listening');
    const remedyAt = (host: string) =>
      portRemedy({ host, port: socket.address().port }, '-bind', ['udp']);

    expect(await remedyAt('127.0.0.2')).toContain(`the process ${process.pid},`);
    expect(await remedyAt('0.0.0.0')).toContain(`the process ${process.pid},`);
    expect(await remedyAt('127.0.0.3')).toContain('another process');
  },
);
