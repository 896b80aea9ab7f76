import { describe, expect, test } from 'vitest';
import {
  type Action,
  actionsOf,
  isStillDue,
  type OwnChange,
  type Pacing,
  syncsBeforeStop,
} from '../src/node-plan/actions.js';
import { activationRejection, rejectedPrerequisite } from '../src/node-plan/activation.js';
import { declarationOf, type ServiceFacts } from '../src/node-plan/declaration.js';
import type { Facts } from '../src/node-plan/facts.js';
import { goalOf } from '../src/node-plan/goal.js';
import { lagOf } from '../src/node-plan/lag.js';
import { mandateOf } from '../src/node-plan/mandate.js';
import { type Findings, isCurrent, verdictOf } from '../src/node-plan/status.js';
import { rejected } from '../src/protocol/authorize.js';
import type { SpecOf } from '../src/protocol/spec.js';
import { StepError } from '../src/resource/resource.js';
import type { Change } from '../src/switching/change-machine.js';

function spec<Type extends 'update' | 'stop' | 'start' | 'forget'>(type: Type, atMs: number) {
  const version = type === 'update' && { version: `v${atMs}`, content: {} };
  const common = { id: `${type}-${atMs}`, resource: 'shop', to: {}, envelope: { commit: 'proof' } };
  return { ...common, type, atMs, ...version } as unknown as SpecOf<Type>;
}

const old = spec('update', 1);
const desired = spec('update', 2);
const forget = spec('forget', 3);
const stop = spec('stop', 4);
const next = spec('update', 5);
const start = spec('start', 6);
const revoked = rejected('unauthorized', 'the key of bob is revoked');

const noSpecs: Facts['specs'] = {
  all: [],
  versions: [],
  desired: undefined,
  latest: undefined,
  forgetting: undefined,
  stop: undefined,
  unsupported: undefined,
};
const toRun = { ...noSpecs, all: [desired], versions: [desired], desired, latest: desired };
const toStop = { ...toRun, all: [desired, stop], latest: stop, stop };
const toForget = { ...noSpecs, all: [forget], latest: forget, forgetting: forget };

/** A node that runs the desired version. */
const running: Facts = {
  name: 'shop',
  command: 'deploy',
  isConfigured: true,
  isAuxiliary: false,
  canBeEmpty: true,
  specs: toRun,
  rejected: { version: undefined, stop: undefined, start: undefined },
  journal: {
    actual: desired,
    startFailure: undefined,
    wasStopped: false,
    confirmation: undefined,
    pending: undefined,
    attempt: undefined,
    isOutdated: false,
  },
  stateProblem: undefined,
  admission: undefined,
  task: undefined,
  observed: { isEmpty: false, isStale: false, stop: { id: stop.id, by: 'bob', atMs: stop.atMs } },
  isUnhealthy: false,
  damage: undefined,
  failure: undefined,
  stopping: { announcedMs: undefined, progress: 'untried' },
  waitingFor: undefined,
  restartedBy: undefined,
};

const unpaced: Pacing = {
  nowMs: 100,
  isBusy: false,
  hasRoom: true,
  notBeforeMs: 0,
  refreshAtMs: 0,
  prefetchAtMs: 0,
  isAlerted: false,
};

const service: ServiceFacts = {
  name: 'shop',
  drains: () => true,
  port: () => 80,
  health: { timeoutMs: 0, healthyForMs: 0, async check() {}, output: async () => '' },
  companions: () => new Map(),
  downtimeOf: () => undefined,
};

const nothingFound: Findings = {
  trouble: undefined,
  distrust: { desired: undefined, stop: undefined },
  rejectedAuxiliary: undefined,
  auxiliaries: [],
  isAwaited: false,
  isLeased: false,
  drain: undefined,
  warnings: [],
};

const mandates = {
  leased: 'granted',
  unleased: 'suspended',
  abandoned: 'revoked',
  finished: 'revoked',
} as const;

const admissions = [next, start].flatMap((spec) =>
  Object.entries(mandates).map(([state, mandate]) => ({ spec, state, mandate })),
) as Facts['admission'][];

const journals = [undefined, old, desired].flatMap((actual) =>
  [{}, { wasStopped: true }, { startFailure: 'the hook failed' }].map((rest) => ({
    ...running.journal,
    actual,
    ...rest,
  })),
);

const failure = { failures: 1, misses: 0, error: new StepError('no'), isFromReconciliation: true };

const variants: { readonly [Field in keyof Facts]?: readonly Facts[Field][] } = {
  specs: [noSpecs, toRun, toStop, toForget],
  stateProblem: [undefined, 'the journal is unreadable'],
  admission: [undefined, ...admissions],
  task: [
    undefined,
    { type: 'prepare', stage: 'working', spec: next },
    { type: 'migrate', stage: 'working', spec: next },
    { type: 'change', stage: 'working', spec: next },
    { type: 'change', stage: 'switching', spec: next },
    { type: 'empty', stage: 'switching' },
    { type: 'change', stage: 'ended', spec: next },
  ],
  journal: journals,
  observed: [running.observed, { ...running.observed, isEmpty: true }],
  isUnhealthy: [false, true],
  failure: [undefined, { ...failure, specId: '', retryAtMs: unpaced.nowMs + 1 }],
  stopping: [running.stopping, { announcedMs: 0, progress: 'done' }],
};

const combinations = Object.entries(variants)
  .reduce(
    (all, [field, values]) =>
      all.flatMap((facts) => values.map((value) => ({ ...facts, [field]: value }))),
    [running],
  )
  .filter(({ specs, stopping }) => specs.stop !== undefined || stopping.progress === 'untried');

/** Expects `holds` of all combinations that `applies` to, of which there must be some. */
function expectRule(applies: (facts: Facts) => unknown, holds: (facts: Facts) => unknown): void {
  const cases = combinations.filter(applies);
  expect(cases.length).toBeGreaterThan(0);
  expect(cases.find((facts) => !holds(facts))).toBeUndefined();
}

const isChange = (action: Action): action is OwnChange =>
  ['stop', 'converge', 'refresh', 'discard', 'forget'].includes(action.type);
const changesOf = (facts: Facts) => actionsOf(facts, unpaced).filter(isChange);
const does = (facts: Facts, ...types: Action['type'][]) =>
  actionsOf(facts, unpaced).some(({ type }) => types.includes(type));
const isOpen = ({ admission }: Facts) =>
  admission?.state === 'leased' || admission?.state === 'unleased';
const isBeingStarted = (facts: Facts) =>
  facts.admission?.spec === start && facts.admission.state !== 'finished';

const activation = {
  version: desired,
  rollout: undefined,
  distrust: undefined,
  unsupported: undefined,
  stopper: undefined,
};

function changeOf(rollout: { readonly id: string }): Change {
  const course = {
    direction: 'forward',
    reason: 'rollout',
    rollout: { ...rollout, resource: 'shop' },
  };
  return { mode: 'in-place', phase: 'start', spec: desired, course } as Change;
}

describe('in every combination of facts', () => {
  test('a node makes no change of its own during a task, or while a record is unreadable', () => {
    expectRule(
      ({ task, stateProblem }) => task ?? stateProblem,
      (facts) => changesOf(facts).length === 0,
    );
  });

  test('it follows an open rollout, unless a stop overrules that', () => {
    expectRule(isOpen, (facts) => {
      const isOverruled = facts.specs.stop !== undefined && facts.admission?.spec !== start;
      return isOverruled ? does(facts, 'finish-admission') : actionsOf(facts, unpaced).length === 0;
    });
  });

  test('it makes one change at a time, which is still due if nothing happens in between', () => {
    expectRule(
      (facts) => changesOf(facts).length > 0,
      (facts) => {
        const [change, ...others] = changesOf(facts);
        const after = does(facts, 'finish-admission') ? { ...facts, admission: undefined } : facts;
        return others.length === 0 && change && isStillDue(change, after);
      },
    );
  });

  test('under a stop, it starts nothing by itself, and only a start may go on', () => {
    expectRule(
      ({ specs }) => specs.stop,
      (facts) =>
        !does(facts, 'converge', 'refresh', 'discard') &&
        activationRejection(facts, activation)?.code === 'stopped' &&
        activationRejection(facts, { ...activation, rollout: next })?.code === 'stopped' &&
        activationRejection(facts, { ...activation, rollout: start }) === undefined &&
        (mandateOf(facts, changeOf(facts.admission?.spec ?? next), facts) === 'halted') !==
          isBeingStarted(facts),
    );
  });

  test('a revoked version is started only where it runs', () => {
    expectRule(
      (facts) => !activationRejection(facts, { ...activation, rollout: start, distrust: revoked }),
      ({ journal, observed }) =>
        journal.actual === desired && !journal.wasStopped && !observed.isEmpty,
    );
  });

  test('an idle node stops or converges exactly if its status is not current', () => {
    expectRule(
      (facts) => !(facts.task ?? facts.stateProblem ?? facts.failure) && !isOpen(facts),
      (facts) => does(facts, 'stop', 'converge') !== isCurrent(facts),
    );
  });

  test('a node that waits to retry, or cannot read a record, says why', () => {
    expectRule(
      (facts) => (facts.failure ?? facts.stateProblem) && !isCurrent(facts),
      (facts) => !does(facts, 'stop', 'converge') && verdictOf(facts, nothingFound).problem,
    );
  });

  test('a node lags only if it has a version to run, and is not current', () => {
    expectRule(lagOf, (facts) => facts.specs === toRun && !isCurrent(facts));
  });

  test('visitors are kept away exactly from what is empty, switching or unhealthy', () => {
    expectRule(Boolean, (facts) => {
      const isUnfit = facts.observed.isEmpty || facts.task?.stage === 'switching';
      return declarationOf(facts, service).service?.isDrained === (isUnfit || facts.isUnhealthy);
    });
  });

  test('a stop is declared only while it is in force, and its service counts as empty', () => {
    expectRule(
      (facts) => declarationOf(facts, service).service?.stop,
      (facts) => facts.specs.stop && declarationOf(facts, service).service?.condition === 'empty',
    );
  });

  test('a stopped service is empty or starting, and so never looks like an outage', () => {
    expectRule(
      ({ specs, observed }) => specs.stop && observed.isEmpty,
      (facts) => {
        const { condition, isStarting } = declarationOf(facts, service).service ?? {};
        return condition === 'empty' || isStarting;
      },
    );
  });

  test('the remedy for a revoked stop is in the text and in the code', () => {
    const findings = { ...nothingFound, distrust: { desired: undefined, stop: revoked } };
    expectRule(Boolean, (facts) => {
      const { warning = '', remedies = [] } = verdictOf(facts, findings);
      const isDue = facts.specs.stop !== undefined;
      const hasCode = remedies.some(({ code }) => code === 'stop-or-start');
      return hasCode === isDue && warning.includes('stopped or started again') === isDue;
    });
  });
});

describe("a stop whose signer is revoked, after the agent's restart", () => {
  test('is carried out again on a node that had accepted it', () => {
    const facts = { ...running, specs: toStop };

    expect(goalOf(facts)).toEqual({ type: 'stay-stopped', stop });
    expect(actionsOf(facts, unpaced)).toEqual([{ type: 'stop', spec: stop }]);
  });

  test('leaves a node that had rejected it running, but keeps an empty one from starting', () => {
    const rejectedStop = { spec: stop, message: revoked.message };
    const facts = { ...running, rejected: { ...running.rejected, stop: rejectedStop } };

    expect(goalOf(facts).type).toBe('run');
    expect(rejectedPrerequisite(facts, undefined, undefined)).toBeUndefined();
    const empty = { ...facts, observed: { ...facts.observed, isEmpty: true } };
    expect(rejectedPrerequisite(empty, undefined, undefined)).toContain('stopped or started again');
    expect(rejectedPrerequisite(empty, undefined, start)).toBeUndefined();
  });
});

test.for([
  ['has just been announced', { announcedMs: 59_000, progress: 'untried' }, false],
  ['was announced while the node was busy', { announcedMs: 0, progress: 'untried' }, true],
  ['has failed before', { announcedMs: 59_000, progress: 'tried' }, true],
  ['came from a peer', { announcedMs: undefined, progress: 'untried' }, true],
] as const)('whether to sync before a stop that %s', ([, stopping, syncs]) => {
  expect(syncsBeforeStop({ ...running, specs: toStop, stopping }, 60_000)).toBe(syncs);
});
