import { expect, test } from 'vitest';
import {
  type AgentState,
  healthProblem,
  isStarting,
  type SiteState,
  siteMistake,
} from '../../src/setup-server/agent-health.js';

const failure = (text: string) => ({ text: expect.stringContaining(text), isPending: false });
const pending = (text: string) => ({ ...failure(text), isPending: true });

function agent({ handler = 'idle', shop = 'serving', members = ['a', 'b'] } = {}): AgentState {
  return {
    node: 'a',
    members: members.map((name) => ({ name, address: '10.0.0.5', port: 7946 })),
    handlers: [{ name: 'dns', plugin: 'dns', state: handler, problem: undefined }],
    services: new Map([['shop', shop]]),
    sites: new Map(),
  };
}

test.each([
  [{ handler: 'setup failed' }, 'dns is not running'],
  [{ shop: 'down' }, 'shop was serving, and is now down'],
  [{ members: ['a'] }, 'open port 7946'],
])('a change that leads to %j has failed', (now, problem) => {
  expect(healthProblem(agent(now), agent())).toEqual(failure(problem));
});

test.each([
  [{ handler: 'starting' }, 'dns is starting'],
  [{ handler: 'starting', shop: 'down', members: ['a'] }, 'dns is starting'],
  [{ shop: 'starting' }, 'is now starting'],
  [{ shop: 'unknown' }, 'is now unknown'],
])('a change that leads to %j has not failed yet', (now, problem) => {
  expect(healthProblem(agent(now), agent())).toEqual(pending(problem));
});

test("a service that is starting doesn't hide a failure", () => {
  expect(healthProblem(agent({ shop: 'starting', members: ['a'] }), agent())).toEqual(
    failure('open port'),
  );
});

test('a change is not blamed for what was wrong before, or for a problem that a plugin reports', () => {
  const before = { shop: 'down', members: ['a'] };

  expect(healthProblem(agent({ ...before, handler: 'problem' }), agent(before))).toBeUndefined();
});

function withSite(state: SiteState['state'], service = 'shop'): AgentState {
  return { ...agent(), sites: new Map([['https://shop.example.com', { service, state }]]) };
}

test.each(['down', 'unknown', 'dangling'] as const)(
  'a site that is %s counts against a change only if it was up',
  (state) => {
    expect(healthProblem(withSite(state), withSite('up'))).toEqual(
      (state === 'unknown' ? pending : failure)('shop.example.com was up'),
    );
    expect(healthProblem(withSite(state), withSite('down'))).toBeUndefined();
    expect(healthProblem(withSite(state), agent())).toBeUndefined();
  },
);

test('a site may be removed, or move to a service outside the status', () => {
  for (const now of [agent(), withSite('unlisted', 'embedded')])
    expect(healthProblem(now, withSite('up'))).toBeUndefined();
});

test("a typo in a working site's service is not worth waiting for", () => {
  expect(siteMistake(withSite('dangling', 'shpo'), withSite('up'))).toContain("no node has 'shpo'");
  expect(siteMistake(withSite('dangling', 'shpo'), agent())).toBeUndefined();
  expect(siteMistake(withSite('dangling'), withSite('up'))).toBeUndefined();
  expect(siteMistake(withSite('unknown', 'blog'), withSite('up'))).toBeUndefined();
});

test('an agent is starting until it has checked its services and their sites', () => {
  for (const state of [
    agent({ handler: 'starting' }),
    agent({ shop: 'unknown' }),
    withSite('unknown'),
  ])
    expect(isStarting(state)).toBe(true);
  expect(isStarting(withSite('up'))).toBe(false);
  expect(isStarting({ ...withSite('unknown'), services: new Map([['shop', 'down']]) })).toBe(false);
});

test('sites that the balancer refuses are a mistake, also on a new server', () => {
  expect(siteMistake({ ...agent(), sitesRefusal: 'nonsense' }, undefined)).toBe('nonsense');
});

test("an earlier refusal is not the change's mistake, but the server is not healthy with it", () => {
  const refused = { ...agent(), sitesRefusal: 'caddy.service is not active' };

  expect(siteMistake(refused, refused)).toBeUndefined();
  expect(healthProblem(refused, refused)).toBeUndefined();
  expect(healthProblem(refused, undefined)).toEqual(failure('not active'));
});

test('a server is not healthy until its balancer is known to work', () => {
  const withPool = (state: 'up' | 'down' | 'unknown') => ({
    ...agent(),
    pool: { name: 'caddy-shop', state, reason: 'Caddy does not answer' },
  });

  expect(healthProblem(withPool('down'), undefined)).toEqual(failure('Caddy does not answer'));
  expect(healthProblem(withPool('down'), withPool('down'))).toBeUndefined();
  expect(healthProblem(withPool('unknown'), withPool('down'))).toEqual(pending('is unknown'));
  expect(healthProblem(withPool('up'), undefined)).toBeUndefined();
});
