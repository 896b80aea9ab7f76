import { expect, test } from 'vitest';
import {
  initialStepState,
  nextStepState,
  pluginSilenceMs,
  type StepEvent,
  type StepReply,
  type StepState,
  type StepTask,
} from '../../src/coordinator/step-machine.js';
import { rejected } from '../../src/protocol/authorize.js';
import type { StepName } from '../../src/protocol/messages.js';

const replied = (reply: StepReply): StepEvent => ({ type: 'replied', reply });

const silences = {
  silent: { type: 'silent', nowMs: 0, isGone: false },
  'silent-later': { type: 'silent', nowMs: pluginSilenceMs + 1, isGone: false },
  gone: { type: 'silent', nowMs: 0, isGone: true },
} as const;

/** Everything that each task can result in. */
const events: Record<StepTask['type'], Record<string, StepEvent>> = {
  send: {
    ...silences,
    started: replied({ status: 'started' }),
    busy: replied({ status: 'busy' }),
    expired: replied(rejected('lease-expired', 'no lease')),
    superseded: replied(rejected('superseded', 'there is a newer spec')),
  },
  poll: {
    ...silences,
    'not-started': replied({ status: 'not-started' }),
    running: replied({ status: 'running' }),
    done: replied({ status: 'done' }),
    failed: replied({ status: 'failed', reason: 'it crashed' }),
  },
  decide: {
    spare: { type: 'decided', isSpare: true },
    needed: { type: 'decided', isSpare: false },
  },
  fence: { ok: { type: 'fenced', isFenced: true }, failed: { type: 'fenced', isFenced: false } },
  pause: { ok: { type: 'paused' } },
};

function nameOf(state: StepState): string {
  if (state.status === 'lost' && state.wasStarted) return 'lost-midway';
  return state.status === 'active' ? state.task.type : state.status;
}

const needed = 'poll:not-started decide:needed';

// Each word of an exchange is the expected task, with the result that it gets.
test.for<[behavior: string, step: `${StepName}${'' | ' repeated'}`, exchange: string]>([
  ['is polled until it is done', 'apply', 'send:started poll:running poll:done finished'],
  ['is not retried after a failure', 'apply', 'send:started poll:failed finished'],
  ['ends with a rejection', 'apply', 'send:superseded rejected'],
  ['outlasts an expired lease', 'apply', 'send:expired pause poll'],
  ['waits for a busy node', 'prepare', 'send:busy pause send'],
  ['is simply resent if it is harmless', 'prepare repeated', 'send:silent pause send'],
  ['is not resent while it runs', 'prepare', 'send:started poll:silent pause poll'],
  ['is resent if the node forgets it', 'prepare', 'send:started poll:not-started pause send'],
  ['is resent to a spare node', 'undo', 'send:silent pause poll:not-started decide:spare send'],
  ['is withdrawn from a needed node', 'apply repeated', `${needed} fence ${needed} withdrawn`],
  ['may start before the fence', 'apply repeated', `${needed} fence poll:done finished`],
  ['retries the fence', 'apply repeated', `${needed} fence:failed pause ${needed} fence`],
  ['stays fenced', 'undo repeated', `${needed} fence poll:silent pause ${needed} withdrawn`],
  ['needs no spare node to migrate', 'migrate repeated', 'poll:not-started send:silent pause poll'],
  ['is lost with its node', 'apply', 'send:gone lost'],
  ['remembers that it had started', 'apply repeated', 'poll:running poll:gone lost-midway'],
  ['is lost with its plugin', 'migrate', 'send:silent pause poll:silent-later lost'],
  ['forgets an earlier silence', 'apply', 'send:silent pause poll:running poll:silent-later pause'],
])('a step %s', ([, start, exchange]) => {
  let state = initialStepState(start.split(' ')[0] as StepName, start.endsWith('repeated'));

  for (const word of exchange.split(' ')) {
    const [name, result = 'ok'] = word.split(':');
    expect(nameOf(state)).toBe(name);
    const event = state.status === 'active' && events[state.task.type][result];
    if (state.status === 'active' && event) state = nextStepState(state, event);
  }
});

/** Yields every exchange of up to `depth` more tasks. */
function* exchanges(state: StepState, depth: number, before = ''): Generator<string> {
  if (state.status !== 'active' || depth === 0) return yield `${before}${nameOf(state)}`;
  const { type } = state.task;
  for (const [result, event] of Object.entries(events[type]))
    yield* exchanges(nextStepState(state, event), depth - 1, `${before}${type}:${result} `);
}

test.for(['apply', 'undo'] as const)(
  'in every exchange, %s is resent only to a spare node, and withdrawn only behind a fence',
  (step) => {
    const all = [...exchanges(initialStepState(step, true), 11)];
    const withdrawn = all.filter((text) => text.endsWith('withdrawn'));
    const isFenced = (text: string) => /fence:ok (?!.*send).*poll:not-started/.test(text);

    expect(all.find((text) => /(?<!decide:spare )send/.test(text))).toBeUndefined();
    expect(withdrawn.length).toBeGreaterThan(10);
    expect(withdrawn.find((text) => !isFenced(text))).toBeUndefined();
  },
);
