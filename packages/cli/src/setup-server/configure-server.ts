// The program that `tserf setup` runs as root on a server, once the package is installed there.
import { text } from 'node:stream/consumers';
import { CommandError } from '@tserf/command';
import { errorText, readJson } from '@tserf/core/internal';
import { configure } from './configure.js';
import { messagePrefix, requestSchema } from './protocol.js';

// If the connection is lost, the change must still be completed or undone.
process.stdout.on('error', () => {});
process.on('SIGHUP', () => {});

function send(key: string, value: string): void {
  for (const line of value.split('\n')) process.stdout.write(`${messagePrefix}${key} ${line}\n`);
}

try {
  const request = readJson(requestSchema, await text(process.stdin));
  if (request === undefined)
    throw new CommandError(
      "the server's tserf is another version than yours: pass a matching -package",
    );
  const report = await configure(request, (progress) => send('progress', progress));
  send('report', JSON.stringify(report));
} catch (error) {
  send('error', errorText(error));
  process.exitCode = 1;
}
