// @module-tag ci
import { afterEach, describe } from 'vitest';
import { tserf } from '../harness/agents.ts';
import { everyCommand } from '../harness/every-command.ts';
import { killAll } from '../harness/processes.ts';

afterEach(killAll);

describe('the client with tserf agents', () => everyCommand(tserf));
