import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { SignalQueue } from '../../src/main/signals.js';
import { pretendPlatform } from '../platform.js';

pretendPlatform('win32');

test.each(['SIGHUP', 'SIGBREAK'])(
  'on Windows, closing the console or Ctrl-Break (%s) acts as Ctrl-C',
  (signal) => {
    const source = new EventEmitter();
    const signals = new SignalQueue(source);

    source.emit(signal);

    expect([signals.take(), signals.take()]).toEqual(['SIGINT', undefined]);
  },
);
