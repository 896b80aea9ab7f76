import type { Step } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import { needsDownload } from '../image/docker-cli.js';
import { type Cluster, findCluster, requireCluster, requireContainers } from '../inventory/find.js';
import { type ClusterSettings, nodeName, sharedName } from '../inventory/settings.js';
import { checkRestorable } from '../network/packet-loss.js';
import { containerOptions, needsInit } from './container.js';
import { withKnownKey, withNeededKey } from './encryption.js';
import { expectedNodes } from './members.js';
import { type DesiredCluster, planCluster } from './plan.js';
import type { UpOptions } from './up.js';

/** A step that an operation would take. */
export interface PlannedStep extends Pick<Step, 'name' | 'subject'> {
  /** The parameters of the request to the engine, if the step has any. */
  readonly parameters?: unknown;
  /** A human-readable summary of the parameters. */
  readonly summary?: string;
}

/**
 * Returns the steps that {@link clusterUp} would take, without changing anything. Rejects with
 * `OperationError` if its preflight checks fail.
 */
export async function previewUp(
  docker: Engine,
  name: string,
  nodes: number,
  given: ClusterSettings,
  { isRecreated = false, pull, signal }: Pick<UpOptions, 'isRecreated' | 'pull' | 'signal'> = {},
): Promise<readonly PlannedStep[]> {
  const found = await findCluster(docker, name);
  const existing = isRecreated ? undefined : found;
  const known = withKnownKey(given, existing);
  // The image must not run with settings that `clusterUp` would refuse, such as the host's network.
  await planCluster(docker, { name, nodes, settings: known, existing });
  const settings = await withNeededKey(docker, known, existing, signal);
  return [
    ...((await needsDownload(docker, settings.image, pull)) ? [step('pull', settings.image)] : []),
    ...(isRecreated && found !== undefined ? removalOf(found) : []),
    ...(await previewCreation(docker, { name, nodes, settings, existing })),
  ];
}

/** Returns the steps that {@link clusterScale} would take, without changing anything. */
export async function previewScale(
  docker: Engine,
  name: string,
  nodes: number,
): Promise<readonly PlannedStep[]> {
  const { settings, ...cluster } = await requireContainers(docker, name);
  const leaving = cluster.nodes.filter(({ index }) => index > nodes);
  const staying = cluster.nodes.filter((node) => !leaving.includes(node));
  const existing = { ...cluster, settings, nodes: staying };
  return [
    ...removalOf({ nodes: leaving, network: undefined, volume: undefined }),
    ...(await previewCreation(docker, { name, nodes, settings, existing })),
  ];
}

/** Returns the steps that {@link clusterHeal} would take, without changing anything. */
export async function previewHeal(docker: Engine, name: string): Promise<readonly PlannedStep[]> {
  const cluster = await requireContainers(docker, name);
  await checkRestorable(docker, cluster);
  return previewScale(docker, name, await expectedNodes(docker, cluster));
}

/** Returns the steps that {@link clusterDown} would take, without changing anything. */
export async function previewDown(docker: Engine, name: string): Promise<readonly PlannedStep[]> {
  return removalOf(await requireCluster(docker, name));
}

async function previewCreation(
  docker: Engine,
  desired: DesiredCluster,
): Promise<readonly PlannedStep[]> {
  const { name, nodes, settings, existing } = desired;
  const { needsNetwork, needsVolume, missing, stopped } = await planCluster(docker, desired);
  const hasInit = await needsInit(docker, settings.image);
  const context = { hasInit, isNetworkTrusted: existing?.isNetworkTrusted };
  const shared = sharedName(name);
  const started = [
    ...missing.map((index) => nodeName(name, settings, index)),
    ...stopped.map((node) => node.name),
  ];
  return [
    ...(needsNetwork ? [networkStep(shared, settings.subnet)] : []),
    ...(needsVolume ? [step('volume', shared)] : []),
    ...missing.map((index) => {
      const options = containerOptions(name, index, nodes, settings, context);
      const { name: node = '', ...parameters } = options;
      const summary = `from ${settings.image}: ${options.Cmd?.join(' ')}`;
      return { ...step('create', node), parameters, summary };
    }),
    ...started.sort().map((node) => step('start', node)),
    step('join', name),
  ];
}

function removalOf({ nodes, network, volume }: Pick<Cluster, 'nodes' | 'network' | 'volume'>) {
  const running = nodes.filter(({ state }) => state === 'running');
  return [
    ...running.map((node) => step('stop', node.name)),
    ...nodes.map((node) => step('remove', node.name)),
    ...(network === undefined ? [] : [step('remove', network.name)]),
    ...(volume === undefined ? [] : [step('remove', volume)]),
  ];
}

function networkStep(name: string, subnet: string | undefined): PlannedStep {
  if (subnet === undefined) {
    return { ...step('network', name), parameters: { subnet: 'chosen by the engine' } };
  }
  return { ...step('network', name), parameters: { subnet }, summary: `with ${subnet}` };
}

const step = (name: Step['name'], subject: string): PlannedStep => ({ name, subject });
