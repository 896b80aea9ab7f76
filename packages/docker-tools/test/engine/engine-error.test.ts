import { OperationError } from '@tserf/core/internal';
import { expect, test } from 'vitest';
import { requestError, toOperationError } from '../../src/engine/engine-error.js';

/** Creates the error that dockerode throws for an error response. */
function answer(statusCode: number, message: string): Error {
  return Object.assign(new Error(`(HTTP code ${statusCode}) some reason - ${message} `), {
    statusCode,
  });
}

const system = (code: string, syscall = 'connect') =>
  Object.assign(new Error(`${syscall} ${code}`), { code, syscall });

test.each([
  [
    system('ECONNRESET', 'read'),
    'UNREACHABLE',
    'lost the connection to the Docker Engine (read ECONNRESET)',
  ],
  [system('ENOSPC', 'write'), 'FAILED', 'write ENOSPC'],
  [answer(404, 'No such container: x'), 'NOT_FOUND', 'No such container: x'],
  [answer(409, 'name is in use'), 'CONFLICT', 'name is in use'],
  [answer(500, 'disk is full'), 'FAILED', 'disk is full'],
  [answer(500, ''), 'FAILED', 'some reason'],
  [
    answer(400, 'runc create failed: exec: "agent": executable file not found in $PATH: unknown'),
    'FAILED',
    'the image has no executable "agent"',
  ],
  [
    answer(403, 'Pool overlaps with other one on this address space'),
    'CONFLICT',
    'this subnet overlaps another network',
  ],
  [
    answer(500, 'endpoint web (1a2b): Bind for 0.0.0.0:8080 failed: port is already allocated'),
    'CONFLICT',
    'port 8080 is in use on the Docker host',
  ],
  [
    answer(500, 'failed to bind host port for [::]:8080:172.17.0.2:80/tcp: address already in use'),
    'CONFLICT',
    'port 8080 is in use on the Docker host',
  ],
  [new DOMException('stop', 'AbortError'), 'ABORTED', 'interrupted'],
  [new DOMException('late', 'TimeoutError'), 'TIMEOUT', 'the request timed out'],
  [
    new Error('aborted', { cause: new DOMException('late', 'TimeoutError') }),
    'TIMEOUT',
    'the request timed out',
  ],
])('%s becomes %s: %s', (error, code, message) => {
  expect(toOperationError(error)).toMatchObject({
    name: 'OperationError',
    code,
    message,
    cause: error,
  });
});

test('leaves an already converted error unchanged', () => {
  const error = new OperationError('TIMEOUT', 'too late');

  expect(toOperationError(error)).toBe(error);
});

test.each([
  ['ENOENT', '/run/docker.sock', expect.stringContaining('nothing listens there')],
  ['EACCES', '/var/run/docker.sock', expect.stringContaining('the "docker" group')],
  ['EACCES', '/home/ada/docker.sock', 'run this as a user who may open /home/ada/docker.sock'],
  ['ECONNRESET', '/run/docker.sock', undefined],
])('%s at %s names the engine, with advice only if the cause is known', (code, path, remedy) => {
  const endpoint = { host: '', name: 'NAME', env: {}, route: { kind: 'socket', path } } as const;

  expect(requestError(system(code), endpoint)).toMatchObject({
    code: 'UNREACHABLE',
    message: `cannot reach the Docker Engine at NAME: connect ${code}`,
    remedy,
  });
});
