import { readInventory } from '@tserf/agent/experimental';
import { CommandError, type RpcClient, showValue } from '@tserf/command';
import { didYouMean } from '@tserf/command/experimental';
import { askNodeStatuses } from '@tserf/rollout/commands';
import type { Status } from '@tserf/rollout/protocol';
import { findAppNodes } from '../../app/find-nodes.js';
import { isServiceOf } from '../../app/processes.js';
import { kind } from '../../protocol.js';
import { listNames, secretsResourceOf } from '../../secrets/names.js';
import { type Base, type SecretSummary, secretsProtocol } from '../../secrets/protocol.js';

type Report = Status[number]['nodes'][number];

/** The cluster's view of an app's secrets. */
export interface Overview {
  readonly app: string;
  /** The nodes of the app that have responded. */
  readonly nodes: readonly string[];
  /** The live nodes of the app that have not. */
  readonly silent: readonly string[];
  readonly offline: readonly string[];
  readonly isStopped: boolean;
  readonly base: Base;
  /** Sorted by name. */
  readonly secrets: readonly SecretSummary[];
  /** For each node that is not known to have exactly these secrets, the reason. */
  readonly problems: ReadonlyMap<string, string>;
  readonly warnings: readonly string[];
}

/** @throws {CommandError} If no node has the app, or only offline nodes could know its secrets. */
export async function askOverview(client: RpcClient, app: string): Promise<Overview> {
  const [{ configured: nodes, unreachable }, inventory, releases, { base, secrets, reports }] =
    await Promise.all([
      findAppNodes(client, app, {}),
      readInventory(client),
      askNodeStatuses(client, kind, app),
      askSecrets(client, app),
    ]);
  const absent = inventory.filter(({ name }) => unreachable.some((node) => node.name === name));
  if (nodes.length + absent.length === 0) {
    const known = inventory.flatMap(({ services }) => services.map(({ name }) => name));
    throw new CommandError(`no node has an app '${app}'${didYouMean(app, known)}`);
  }
  const erring = unreachable.find(({ isIncompatible }) => isIncompatible);
  if (erring !== undefined)
    throw new CommandError(showValue(`${erring.name} says: ${erring.reason}`));
  const silent = absent.flatMap(({ name, isAlive }) => (isAlive ? name : []));
  const offline = absent.flatMap(({ name, isAlive }) => (isAlive ? [] : name));
  const isReleased = releases.some(({ version }) => version !== undefined);
  if (base.spec === undefined && offline.length > 0 && !isReleased)
    throw new CommandError(
      `cannot tell whether ${app} has secrets: start or retire ${listNames(offline)}`,
    );

  const problems = new Map(silent.map((node) => [node, 'it is not responding']));
  if (secrets.length > 0) for (const node of offline) problems.set(node, 'it is offline');
  for (const node of nodes) {
    const report = reports.find(({ name }) => name === node);
    const problem = problemIn(report, {
      isExpected: secrets.length > 0,
      isKnown: base.spec !== undefined,
    });
    if (problem !== undefined) problems.set(node, problem);
  }
  const warnings = [
    ...new Set(reports.flatMap(({ warning }) => warning ?? [])),
    ...secrets.flatMap(({ name, refusal }) =>
      refusal === undefined
        ? []
        : `new nodes will not get ${name} until it is set again: ${refusal}`,
    ),
  ];
  const isStopped = releases.length > 0 && releases.every(({ stop }) => stop !== undefined);
  return { app, nodes, silent, offline, isStopped, base, secrets, problems, warnings };
}

/** Whether an app is known to have no release on any node. A silent node is no evidence of that. */
export async function isKnownUnreleased(client: RpcClient, app: string): Promise<boolean> {
  const [inventory, reports] = await Promise.all([
    readInventory(client),
    askNodeStatuses(client, kind, app),
  ]);
  const services = inventory
    .flatMap((node) => node.services)
    .filter((service) => isServiceOf(app, service));
  return (
    services.every(({ condition }) => condition === 'empty') &&
    reports.every(({ version, desired }) => (version ?? desired) === undefined)
  );
}

/** Returns the newest version of an app's secrets, and its state on each node. */
export async function askSecrets(client: RpcClient, app: string) {
  // This also brings the agent's desired state up to date.
  const reports = await askNodeStatuses(client, kind, secretsResourceOf(app));
  const { secrets, ...base } = await client.call(secretsProtocol.requests.secrets, { app });
  return { base, secrets, reports };
}

/** A silent node would be left out of the change, and may know a newer version than the others. */
export function refuseIfSilent(app: string, silent: readonly string[]): void {
  if (silent.length === 0) return;
  throw new CommandError(
    `nothing was changed, because live nodes of ${app} are not responding: ${listNames(silent)}. Repeat the command once they respond or have been stopped`,
  );
}

function problemIn(
  report: Report | undefined,
  { isExpected, isKnown }: { readonly isExpected: boolean; readonly isKnown: boolean },
): string | undefined {
  if (report?.problem !== undefined) return report.problem;
  if (report?.leasedTo !== undefined) return 'a change is in progress';
  if (!isKnown && report?.version !== undefined)
    return 'it has secrets that this agent has no record of';
  return (report?.isCurrent ?? !isExpected) ? undefined : 'the secrets have not arrived yet';
}
