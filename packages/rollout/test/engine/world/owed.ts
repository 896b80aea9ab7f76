// What the engine owes a service, worked out from the operators' commands and the state of the
// machines. The checks compare the engine with this, and never ask it what to expect.

import type { Command } from './commands.js';
import { isNewer, stopAmong, versionFor } from './knowledge.js';
import type { PluginName } from './machine.js';
import { secretsOf } from './secrets.js';
import { isBad, resourceOf, type Service } from './service.js';
import type { World } from './world.js';

/** Why a node may lack its version, however well the engine works. */
type Obstacle =
  /** No member that it can reach has the files. */
  | 'lost content'
  /** An app's first release waits for its file. */
  | 'missing file'
  /** The version, or something that it needs in order to start, has a signer who is no longer trusted. */
  | 'distrust'
  /** Only bystanders have accepted the distrusted version, so it looks like a forgery to its targets. */
  | 'void command'
  | 'refusal'
  /** The file was committed while no app could check it. */
  | 'bad file'
  /** No other node could take over during the restart. */
  | 'last serving node';

/** What the cluster as a whole has been told about one resource of a service. */
export interface Owed {
  readonly version: Command | undefined;
  /** Whether the service's own node has been told to keep the app stopped. */
  readonly isStopped: boolean;
  readonly obstacles: ReadonlySet<Obstacle>;
}

export function owedTo(service: Service, plugin: PluginName): Owed {
  const { machine, name } = service;
  const { knowledge, signers } = machine.world;
  const version = versionFor(machine, knowledge.ofCluster(resourceOf(plugin, name)));
  const content = version && { version: version.version ?? '', content: {} };
  const isDistrusted = version !== undefined && signers.isRejected(version.id);
  const applies: Record<Obstacle, unknown> = {
    'lost content': content && machine.agent?.contentOf(plugin).holders(content).length === 0,
    'missing file': plugin === 'deploy' && awaitsFile(service),
    distrust: isDistrusted || (plugin === 'deploy' && awaitsSignature(service)),
    'void command': isDistrusted && isVoid(version, service, plugin),
    refusal: machine.refusal,
    'bad file': plugin === 'files' && isBad(version?.version),
    'last serving node': isLastServing(service),
  };
  const obstacles = (Object.keys(applies) as Obstacle[]).filter((each) => applies[each]);
  return { version, isStopped: shouldBeStopped(service), obstacles: new Set(obstacles) };
}

/** Whether a start must succeed, because each node of the app has a version that it can run. */
export function isStartOwed(world: World, app: string): boolean {
  const services = world.remaining.flatMap(({ services, plugins }) =>
    plugins.includes('deploy') ? (services.get(app) ?? []) : [],
  );
  const owed = services.map((service) => owedTo(service, 'deploy'));
  const isImpeded = ({ obstacles }: Owed) =>
    obstacles.has('lost content') || obstacles.has('distrust');
  return owed.some(({ version }) => version) && !owed.some(isImpeded);
}

/** Whether the service's node has a stop that none of its other commands ends. */
export function shouldBeStopped({ machine, name }: Service): boolean {
  return stopAmong(machine.world.knowledge.of(machine, name)) !== undefined;
}

/** The version of a resource that the service's own node has been told to have. */
export function knownVersion({ machine }: Service, resource: string): Command | undefined {
  return versionFor(machine, machine.world.knowledge.of(machine, resource));
}

/** Whether a service doesn't run the version that its node knows of. */
export function lacks(service: Service, plugin: PluginName): boolean {
  const desired = knownVersion(service, resourceOf(plugin, service.name));
  if (desired === undefined) return false;
  const isUnstarted =
    service.unstarted.has(plugin) && !service.machine.world.monitor.isChanging(service, plugin);
  const isStillStopped = plugin === 'deploy' && service.isStopped && !shouldBeStopped(service);
  return desired.version !== service.installed[plugin] || isUnstarted || isStillStopped;
}

/** Whether a service runs with anything but what its node knows of, as far as that node can tell. */
export function differs(service: Service): boolean {
  const { machine, secrets, active, name } = service;
  const committed = knownVersion(service, secretsOf(name))?.version;
  const inUse = [secrets.stored, secrets.applied, active.secrets, active.givenSecrets];
  const hasSecrets = inUse.every((each) => each === committed);
  return !hasSecrets || machine.plugins.some((plugin) => lacks(service, plugin));
}

/**
 * How a node has come to lack its version. A version that is still meant for other nodes is
 * `reassigned`, and one that is newer than the desired one, but was never committed, has `diverged`.
 */
export function lagOf(service: Service, plugin: PluginName) {
  const { machine, installed, unstarted } = service;
  const { commands, knowledge } = machine.world;
  const resource = resourceOf(plugin, service.name);
  const desired = knownVersion(service, resource);
  if (desired === undefined || !lacks(service, plugin)) return undefined;
  const isInstalled = (command: Command) =>
    command.resource === resource && command.version === installed[plugin];
  const hasVersion = installed[plugin] !== undefined;
  const isOlder =
    !hasVersion || commands.all.filter(isInstalled).every((each) => isNewer(desired, each));
  if (!isOlder && !unstarted.has(plugin)) return 'diverged';
  return hasVersion && knowledge.of(machine, resource).some(isInstalled) ? 'reassigned' : 'missed';
}

export function isLastServing(service: Service): boolean {
  const { machine, name } = service;
  const others = machine.world.remaining.flatMap((other) =>
    other === machine ? [] : (other.services.get(name) ?? []),
  );
  return service.isServing && others.length > 0 && !others.some(({ isServing }) => isServing);
}

/** A node without any version must still ask for the command to be signed again. */
function isVoid(version: Command, service: Service, plugin: PluginName): boolean {
  const { remaining, knowledge } = service.machine.world;
  const targets = remaining.filter(
    (each) => each.services.has(service.name) && each.matches(version.to),
  );
  const isAccepted = targets.some((each) => knowledge.of(each, version.resource).includes(version));
  return !isAccepted && service.installed[plugin] !== undefined && !lacks(service, plugin);
}

function awaitsFile(service: Service): boolean {
  if (service.installed.deploy !== undefined) return false;
  const file = knownVersion(service, resourceOf('files', service.name));
  return file !== undefined && service.installed.files !== file.version;
}

/** Whether an app that doesn't run may be waiting for a stop, a file or secrets to be signed again. */
function awaitsSignature({ machine, name, installed, isStopped }: Service): boolean {
  if (installed.deploy !== undefined && !isStopped) return false;
  const { signers, knowledge } = machine.world;
  const needed = [
    ...knowledge.ofCluster(name).filter(({ type }) => type === 'stop'),
    ...knowledge.ofCluster(resourceOf('files', name)),
    ...knowledge.ofCluster(secretsOf(name)),
  ];
  return needed.some(({ id }) => signers.isRejected(id));
}
