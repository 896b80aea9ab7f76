import { readFile } from 'node:fs/promises';
import { defineCommand } from '@tserf/command';
import { checksResult, runOperation } from '@tserf/command/operations';
import { isOperationError } from '@tserf/core/internal';
import { checkEngine, checkMachine } from '../engine/doctor.js';
import { connect, engineFlags } from './common/engine.js';

export const command = defineCommand({
  usage: 'docker doctor [options]',
  description:
    'Checks the Docker Engine and the local prerequisites of the other commands. Exits with 1 if something is missing.',
  flags: engineFlags,
  async run(context) {
    const { io } = context;
    return runOperation(context, 'nothing has changed.', async () => {
      const engine = await connect(context)
        .then(checkEngine)
        .catch((error) => {
          if (!isOperationError(error)) throw error;
          const { message, remedy } = error;
          return [{ isOk: false, text: message, remedy }];
        });
      const machine = await checkMachine({
        processStatus: await readFile('/proc/self/status', 'utf8').catch(() => ''),
        path: io.env['PATH'] ?? '',
      });
      return checksResult([...engine, ...machine]);
    });
  },
});
