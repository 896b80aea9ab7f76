// @module-tag ci
// @module-tag needs/serf
import { afterEach, describe } from 'vitest';
import { serfUnderTest } from '../harness/agents.ts';
import { everyCommand } from '../harness/every-command.ts';
import { killAll } from '../harness/processes.ts';

afterEach(killAll);

describe('with Serf agents', () => everyCommand(serfUnderTest()));
