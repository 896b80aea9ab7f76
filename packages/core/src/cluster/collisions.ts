import { isMainThread } from 'node:worker_threads';
import { joinHostPort } from '../common/host-port.js';
import type { EngineOptions } from '../engine/protocol.js';
import type { BindAddress } from '../net/bind-address.js';
import { isUnspecifiedHost } from '../wire/networks.js';
import { ClusterError } from './cluster-error.js';
import type { EngineLink } from './engine-link.js';

/** A node of this process. Other versions of the library read this shape too. */
interface LocalNode {
  readonly name: string;
  /** Resolves once the node has started, or to `undefined` if it has failed to. */
  readonly bind: Promise<BindAddress | undefined>;
}

/** The nodes are kept on `globalThis`, because a hot reload may evaluate this module again. */
const localNodesKey = Symbol.for('tserf.localNodes');

/**
 * Starts a node's engine. If another node has its port, the error says which case it is and what to
 * write instead. The advice is part of the message, because many launchers and frameworks print
 * nothing of an error but its stack.
 */
export async function startEngine(
  state: { readonly link: EngineLink; readonly bind: BindAddress | undefined },
  options: EngineOptions,
): Promise<void> {
  const { link } = state;
  const nodes = localNodes();
  // A node that is closing may be gone by the time this one learns that it had the port.
  const earlierNodes = [...nodes];
  const started = link.start(options);
  const bind = started.then(
    () => state.bind,
    () => undefined,
  );
  const node = { name: options.node, bind };
  nodes.add(node);
  const forget = () => nodes.delete(node);
  link.closed.then(forget, forget);

  try {
    await started;
  } catch (cause) {
    if (!(cause instanceof ClusterError) || cause.code !== 'ADDRESS_IN_USE') throw cause;
    const text = await samePortText(options.bind, [...earlierNodes, ...nodes]);
    throw new ClusterError('ADDRESS_IN_USE', text, { cause });
  }
}

function localNodes(): Set<LocalNode> {
  const shared = globalThis as { [localNodesKey]?: Set<LocalNode> };
  shared[localNodesKey] ??= new Set();
  return shared[localNodesKey];
}

async function samePortText(bind: BindAddress, nodes: readonly LocalNode[]): Promise<string> {
  const inUse = `${joinHostPort(bind.host, bind.port)} is already in use`;
  for (const node of nodes) {
    const taken = await node.bind;
    if (taken !== undefined && overlap(bind, taken))
      return `${inUse} by the node '${node.name}' in this process.\n${inProcessAdvice(bind)}`;
  }

  // An import would load this module in every application, just for this message.
  const nodeCluster: object = process.getBuiltinModule('node:cluster');
  if ('isWorker' in nodeCluster && nodeCluster.isWorker) {
    const role = 'pm_id' in process.env ? 'a PM2 cluster instance' : 'a node:cluster worker';
    return `${inUse}. This process is ${role}, so another one probably has the port.\n${workerAdvice(bind)}`;
  }

  // Each thread has its own `globalThis`, so the nodes of the others are unknown.
  const holder = isMainThread ? 'another process' : 'another thread or process';
  return `${inUse} by ${holder} on this machine.\nStop it, or give this node ${ownNameAndPort(bind)}`;
}

function inProcessAdvice(bind: BindAddress): string {
  return `If a hot reload has run your module again, close the previous node first:

  await globalThis.cluster?.close();
  globalThis.cluster = await Cluster.start(options);

If you want two nodes, give this one ${ownNameAndPort(bind)}`;
}

/**
 * A port derived from the worker's number isn't enough: `pm2 reload` briefly runs two instances
 * with the same number, and `node:cluster` never reuses one, so nobody would know where to join.
 */
function workerAdvice({ host, port }: BindAddress): string {
  const ports = [0, 1, 2, 3].map((offset) => port + offset);
  const addressCode = (ip: string) => `\`${joinHostPort(ip, 0).slice(0, -1)}\${port}\``;
  return `Each needs its own \`node\` and \`bind\`. Let each take the first free port of a list:

  const ports = [${ports.join(', ')}]; // Two per process, because old and new overlap in a reload.
  const join = ports.map((port) => ${addressCode(isUnspecifiedHost(host) ? '127.0.0.1' : host)});
  let cluster;
  for (const port of ports) {
    try {
      cluster = await Cluster.start({ node: \`\${os.hostname()}-\${port}\`, bind: ${addressCode(host)}, join });
      break;
    } catch (error) {
      if (error.code !== 'ADDRESS_IN_USE' || port === ports.at(-1)) throw error;
    }
  }
`;
}

function ownNameAndPort({ host, port }: BindAddress): string {
  const bind = joinHostPort(host, port + 1);
  return `its own name and port, such as { node: 'second', bind: '${bind}' }, and include the ports in \`join\`.`;
}

/** Says what to write instead when the node at `rival` has this node's name. */
export function sameNameText(name: string, rival: string): string {
  return (
    `cluster: The node at ${rival} is also named '${name}', so the two can't be in one cluster. ` +
    'The default name is the host name. Give each node its own, such as ' +
    `{ node: \`\${os.hostname()}-\${port}\` }.`
  );
}

function overlap(a: BindAddress, b: BindAddress): boolean {
  return (
    a.port === b.port &&
    (a.host === b.host || isUnspecifiedHost(a.host) || isUnspecifiedHost(b.host))
  );
}
