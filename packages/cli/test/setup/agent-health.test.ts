import { expect, test } from 'vitest';
import { type AgentState, healthProblem } from '../../src/setup-server/agent-health.js';

function agent({ handler = 'idle', shop = 'serving', members = ['a', 'b'] } = {}): AgentState {
  return {
    node: 'a',
    members: members.map((name) => ({ name, address: '10.0.0.5', port: 7946 })),
    handlers: [{ name: 'dns', plugin: 'dns', state: handler, problem: undefined }],
    services: new Map([['shop', shop]]),
  };
}

test.each([
  [{ handler: 'setup failed' }, 'dns is not running'],
  [{ shop: 'down' }, 'shop was serving, and is now down'],
  [{ members: ['a'] }, 'open port 7946'],
])('a change that leads to %j has failed', (now, problem) => {
  expect(healthProblem(agent(now), agent())).toContain(problem);
});

test('a change is not blamed for what was wrong before, or for a problem that a plugin reports', () => {
  const before = { shop: 'down', members: ['a'] };

  expect(healthProblem(agent({ ...before, handler: 'problem' }), agent(before))).toBeUndefined();
});
