import type { HandlerRecord } from '@tserf/client';
import { fakeAgent } from '@tserf/command/testing';
import type { Progress } from '@tserf/rollout/protocol';
import { limits } from '../shared/files.js';
import { testSpec } from '../shared/rollouts.js';

type Node = Progress['nodes'][number];

export const rollout = { rollout: 'abcdef0123456789', coordinator: 'ops' };

export const succeeded = { result: 'succeeded', atMs: 1_000 } as const;

export const readyTurn = {
  status: 'ready',
  draft: { earliestMs: 1, subject: { version: '1.1', content: {}, to: {}, evidence: {} } },
};

export function node(name: string, state: Node['state'], more: Partial<Node> = {}): Node {
  return { name, state, ...more };
}

/** Builds the progress of a rollout of shop 1.2. It is still running unless `end` is given. */
export function progress(nodes: Node[], more: Partial<Progress> = {}): Progress {
  return {
    id: rollout.rollout,
    resource: 'shop',
    action: 'update',
    version: '1.2',
    by: 'ada@laptop',
    beganMs: 0,
    coordinator: rollout.coordinator,
    spec: testSpec({ resource: 'shop', version: '1.2' }),
    nodeCount: nodes.length,
    nodes,
    unknown: { count: 0, names: [] },
    ...more,
  };
}

/**
 * Creates an agent that returns these responses to each request in turn, and then repeats the last
 * one. By default, a rollout succeeds.
 */
export function agentWith(given: Readonly<Record<string, unknown[]>> = {}) {
  const answers: Record<string, unknown[]> = {
    signing: [null],
    limits: [limits],
    missing: [{ batches: [] }],
    upload: [null],
    pushedModes: [{ last: null, hasOlderNodes: false }],
    stage: [{ content: {} }],
    turn: [readyTurn],
    start: [{ status: 'started', ...rollout }],
    progress: [progress([node('web-1', 'done')], { end: succeeded })],
    control: [{ nodes: { count: 2, names: ['web-1', 'web-2'] } }],
    ...given,
  };
  const requests: { readonly name: string; readonly input: Record<string, unknown> }[] = [];
  const handlers = ['deploy', 'config-push', 'dns'].map((plugin) => ({
    name: plugin,
    plugin,
    traits: plugin === 'dns' ? [] : ['rollout'],
  }));
  const { connect } = fakeAgent({
    handlers: handlers as unknown as HandlerRecord[],
    call({ name }, input: object) {
      if (!['signing', 'limits', 'pushedModes'].includes(name))
        requests.push({ name, input: JSON.parse(JSON.stringify(input)) });
      const list = answers[name] ?? [new Error(`unexpected request ${name}`)];
      const answer = list.length > 1 ? list.shift() : list[0];
      if (answer instanceof Error) throw answer;
      return answer;
    },
  });
  const inputOf = (name: string) => requests.findLast((each) => each.name === name)?.input;
  return {
    connect,
    requests,
    inputOf,
    /** The fields of the last spec or control command that was sent. */
    sent(): unknown {
      const { envelope, command } = { ...inputOf('start'), ...inputOf('control') } as Sent;
      return JSON.parse((command ?? envelope?.spec)?.command ?? 'null');
    },
  };
}

interface Sent {
  readonly envelope?: { readonly spec: { readonly command: string } };
  readonly command?: { readonly command: string };
}
