import { plural } from '@tserf/agent/experimental';
import type { ClusterStatus } from '@tserf/agent/plugin';
import { groupBy } from '../../shared/group-by.js';
import type { Closing, Opening } from './alerter.js';
import { isFailing, type Outcome } from './assessment.js';
import type { Ledger } from './ledger.js';
import { keyOf, type Subject } from './subject.js';
import { nameList, plainName } from './text.js';

/** Check failure reasons and warning messages, by subject key. */
export type Reasons = ReadonlyMap<string, string>;

/**
 * Up to this many nodes or warnings with the same change are listed on separate lines. Larger
 * groups share a single line.
 */
const ownLines = 3;

/** Maximum number of services listed in a node's line, or as still down. */
const shownServices = 5;

/** The lines of an alert, with the most user-visible problems first. */
export function alertLines(
  opened: readonly Opening[],
  status: ClusterStatus,
  reasons: Reasons,
): string[] {
  const outages = ofType(opened, 'outage');
  const isOut = (service: string) => outages.some(({ subject }) => subject.service === service);
  const reasonOf = (all: readonly HasSubject[]) =>
    all.map(({ subject }) => reasons.get(keyOf(subject))).find(Boolean);
  const because = (all: readonly HasSubject[]) => (reasonOf(all) ? ` (${reasonOf(all)})` : '');
  const message = (all: readonly HasSubject[]) => (reasonOf(all) ? `: ${reasonOf(all)}` : '');
  const nodes = new Map(status.nodes.map((node) => [node.name, node]));
  const verbOf = (node: string) => (nodes.get(node)?.state === 'stopped' ? 'shut down' : 'failed');
  const instances = groupBy(ofType(opened, 'service'), ({ subject }) => subject.service);

  const outageLines = outages.map((outage) => {
    const { service } = outage.subject;
    const doubt = status.services.find(({ name }) => name === service)?.reason;
    if (doubt !== undefined)
      return `${plainName(service)} may be down: no node is known to serve it${because([outage])}${flapping([outage])}`;
    const why = because(downInstances(status, service).map((subject) => ({ subject })));
    return `${plainName(service)} is down: ${serving(status, service)}${why}${flapping([outage])}`;
  });
  const isolationLines = ofType(opened, 'isolation').map(({ subject: { node } }) => {
    const others = [...nodes.keys()].filter((name) => name !== node);
    return `${plainName(node)} cannot reach any other node (${nameList(others)}): either it is cut off from the network, or they are all down`;
  });
  const nodeLines = batches(ofType(opened, 'node'), ({ subject }) => verbOf(subject.node)).map(
    (all) => {
      const names = nodesOf(all);
      const [first = ''] = names;
      const offlineMs = status.atMs - (nodes.get(first)?.sinceMs ?? status.atMs);
      const change =
        names.length === 1
          ? `${plainName(first)} ${verbOf(first)} ${durationText(offlineMs)} ago`
          : `${names.length} nodes ${verbOf(first)}: ${nameList(names)}`;
      return `${change}${impact(status, names, isOut)}${flapping(all)}`;
    },
  );
  const instanceLines = [...instances]
    .filter(([service]) => !isOut(service))
    .map(([service, all]) => {
      const names = nodesOf(all);
      const change = `down on ${nameList(names)}${because(all)}${flapping(all)}`;
      return `${plainName(service)}: ${serving(status, service)}; ${change}${alsoDown(status, service, names)}`;
    });
  const warningLines = batches(ofType(opened, 'warning'), ({ subject }) => subject.warning).map(
    (all) => `${warningAbout(all)}${message(all)}`,
  );
  const serviceWarnings = ofType(opened, 'service-warning');
  const isUnknown = ({ subject }: About<'service-warning'>) =>
    subject.warning === 'health' &&
    status.services.some(({ name, state }) => name === subject.service && state === 'unknown');
  const unknownLines = serviceWarnings
    .filter(isUnknown)
    .map(
      (each) =>
        `${plainName(each.subject.service)} is in an unknown state, and may be up or down${because([each])}`,
    );
  const serviceWarningLines = serviceWarnings
    .filter((each) => !isUnknown(each))
    .map((each) => `${serviceWarningAbout(each)}${message([each])}`);
  return [
    ...outageLines,
    ...unknownLines,
    ...isolationLines,
    ...nodeLines,
    ...instanceLines,
    ...serviceWarningLines,
    ...warningLines,
  ];
}

/** The lines of a recovery message. They list the outages that go on, so as not to reassure. */
export function recoveryLines(
  closed: readonly Closing[],
  status: ClusterStatus,
  ledger: Ledger,
): string[] {
  if (closed.length === 0) return [];
  const outages = ofType(closed, 'outage');
  const wasOut = (service: string) => outages.some(({ subject }) => subject.service === service);
  // A node that reports itself as isolated is reported as failed by the others, so merge the two.
  const nodes = new Map(
    [...ofType(closed, 'isolation'), ...ofType(closed, 'node')].map((each) => [
      each.subject.node,
      each,
    ]),
  );
  const instances = ofType(closed, 'service').filter(
    ({ subject }) => !wasOut(subject.service) && !nodes.has(subject.node),
  );

  const outageLines = outages.map(({ subject: { service }, outcome }) => {
    const share = outcome === 'recovered' ? `: ${serving(status, service)}` : '';
    return `${plainName(service)} is ${serviceWords[outcome]}${share}`;
  });
  const nodeLines = batches([...nodes.values()], ({ outcome }) => outcome).map((all) => {
    const names = nodesOf(all);
    const words = nodeWords[all[0].outcome];
    const change =
      names.length === 1
        ? `${nameList(names)} ${words.one}`
        : `${names.length} nodes ${words.many}: ${nameList(names)}`;
    return `${change}${impact(status, names, wasOut)}`;
  });
  const instanceLines = [
    ...groupBy(instances, ({ subject, outcome }) => `${outcome} ${subject.service}`).values(),
  ].map((all) => {
    const [{ subject, outcome }] = all;
    const share = serving(status, subject.service);
    const change = `${serviceWords[outcome]} on ${nameList(nodesOf(all))}`;
    return `${plainName(subject.service)}: ${share ? `${share}; ` : ''}${change}`;
  });
  const warningLines = batches(ofType(closed, 'warning'), ({ subject }) => subject.warning).map(
    (all) => `resolved: ${warningAbout(all)}`,
  );
  const serviceWarningLines = ofType(closed, 'service-warning').map(
    (each) => `resolved: ${serviceWarningAbout(each)}`,
  );
  const stillDownLines = status.services
    .filter(
      ({ name, state }) =>
        state === 'outage' && ledger.isOpen(keyOf({ type: 'outage', service: name })),
    )
    .slice(0, shownServices)
    .map(({ name }) => `${plainName(name)} is still down: ${serving(status, name)}`);
  const lines = [
    ...outageLines,
    ...nodeLines,
    ...instanceLines,
    ...serviceWarningLines,
    ...warningLines,
    ...stillDownLines,
  ];
  const isLate = closed.some(({ wasReported }) => !wasReported);
  return isLate ? [...lines, 'The alert could not be delivered in time.'] : lines;
}

/** The subjects of the nodes on which a service is failing. */
export function downInstances(
  { services }: ClusterStatus,
  service: string,
): About<'service'>['subject'][] {
  return (services.find(({ name }) => name === service)?.nodes ?? [])
    .filter(isFailing)
    .map(({ node }) => ({ type: 'service', service, node }));
}

const serviceWords: Record<Outcome, string> = {
  recovered: 'up again',
  maintenance: 'in maintenance',
  stopped: 'stopped',
  removed: 'no longer monitored',
};

const nodeWords: Record<Outcome, { readonly one: string; readonly many: string }> = {
  recovered: { one: 'is back', many: 'are back' },
  maintenance: { one: 'is in maintenance', many: 'are in maintenance' },
  stopped: { one: 'is stopped', many: 'are stopped' },
  removed: { one: 'was removed', many: 'were removed' },
};

type HasSubject = { readonly subject: Subject };

type About<Type extends Subject['type']> = { readonly subject: Extract<Subject, { type: Type }> };

function ofType<T extends { readonly subject: Subject }, Type extends Subject['type']>(
  all: readonly T[],
  type: Type,
): (Omit<T, 'subject'> & About<Type>)[] {
  return all.filter((each): each is T & About<Type> => each.subject.type === type);
}

/** Groups items into lines. */
function batches<T>(all: readonly T[], changeOf: (each: T) => string): [T, ...T[]][] {
  return [...groupBy(all, changeOf).values()].flatMap((group) =>
    group.length > ownLines ? [group] : group.map((each): [T] => [each]),
  );
}

function nodesOf(all: readonly { readonly subject: { readonly node: string } }[]): string[] {
  return all.map(({ subject }) => subject.node);
}

function warningAbout(all: readonly [About<'warning'>, ...About<'warning'>[]]): string {
  return `warning on ${nameList(nodesOf(all))} (${plainName(all[0].subject.warning)})`;
}

function serviceWarningAbout({ subject }: About<'service-warning'>): string {
  return `warning for ${plainName(subject.service)} (${plainName(subject.warning)})`;
}

/** Names the failing nodes whose alerts are already open, and so are not part of this message. */
function alsoDown(status: ClusterStatus, service: string, listed: readonly string[]): string {
  const others = new Set(downInstances(status, service).map(({ node }) => node));
  for (const node of listed) others.delete(node);
  return others.size === 0 ? '' : `; also down on ${nameList([...others])}`;
}

function flapping(all: readonly { readonly isFlapping: boolean }[]): string {
  return all.every(({ isFlapping }) => isFlapping) ? '; flapping' : '';
}

/**
 * Formats a service's availability as `2 of 3 serving`. Returns an empty string if the service no
 * longer exists.
 */
function serving({ services }: ClusterStatus, service: string): string {
  const summary = services.find(({ name }) => name === service);
  return summary === undefined ? '' : `${summary.serving} of ${summary.total} serving`;
}

/**
 * Formats `; notes: 2 of 3 serving` for each service on these nodes that has no line of its own.
 */
function impact(
  status: ClusterStatus,
  nodes: readonly string[],
  hasOwnLine: (service: string) => boolean,
): string {
  const names = new Set(nodes);
  return status.services
    .filter(
      (service) => !hasOwnLine(service.name) && service.nodes.some(({ node }) => names.has(node)),
    )
    .slice(0, shownServices)
    .map(({ name }) => `; ${plainName(name)}: ${serving(status, name)}`)
    .join('');
}

const second = { name: 'second', ms: 1_000 };
const largerUnits = [
  { name: 'day', ms: 86_400_000 },
  { name: 'hour', ms: 3_600_000 },
  { name: 'minute', ms: 60_000 },
];

/** Formats a duration as `1 minute` or `5 minutes`. */
function durationText(ms: number): string {
  const unit = largerUnits.find((each) => ms >= each.ms) ?? second;
  const count = Math.max(0, Math.floor(ms / unit.ms));
  return plural(count, unit.name);
}
