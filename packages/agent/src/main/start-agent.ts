import { join } from 'node:path';
import type { ReloadReport } from '@tserf/client';
import {
  followAddress,
  KeyringFileError,
  onLostEvents,
  ownDiscovery,
  readKeyringFile,
  testHook,
} from '@tserf/core/internal';
import { isOpenToNetwork, missingKey, openNetworkWarning } from '../auth/gossip-key.js';
import { type HandlerConfig, isPlugin } from '../handlers/handler-config.js';
import type { HandlerEntry } from '../handlers/handler-schema.js';
import type { StartHttpApp } from '../http/app.js';
import { openRecords } from '../maintenance/own-record.js';
import { addressWarning } from '../node/address-warning.js';
import { Agent as NodeAgent } from '../node/agent.js';
import { EventLoop } from '../node/events/event-loop.js';
import { isProviderAddress } from '../node/provider-address.js';
import type { Service } from '../node/service.js';
import { LocalTags } from '../node/tags/local-tags.js';
import { TagsFileError } from '../node/tags/tags-file.js';
import { RpcListener } from '../rpc/rpc-listener.js';
import { AgentStateFiles } from '../state/agent-state-files.js';
import { dataDirOf } from '../system/data-dir.js';
import { type Log, type LogRecord, loggerOf, logRecord } from '../system/log/log-record.js';
import { LogRing } from '../system/log/log-ring.js';
import { AgentStartError } from '../system/start-error.js';
import type { Recorder } from '../timeline/recorder.js';
import { type AgentConfig, defaultConfig, reloadableOf } from './config/agent-config.js';
import { LostEventsWarning } from './lost-events-warning.js';
import { type Agent, services } from './services.js';
import { startCluster } from './start-cluster.js';

/** The node's name, and all settings that differ from Serf's defaults. */
export interface AgentOptions extends Partial<Omit<AgentConfig, 'handlers'>> {
  readonly node: string;
  /**
   * The same entries as in a configuration file, with paths relative to the working directory, or
   * the `handlers` that `resolveConfig` has returned.
   */
  readonly handlers?: readonly HandlerEntry[] | readonly HandlerConfig[];
}

export interface StartOptions {
  /** Called for every log record of every level. */
  readonly onLog?: ((record: LogRecord) => void) | undefined;
  /**
   * Serves the HTTP paths other than `/metrics`, `/healthz` and `/readyz`. An example is
   * `startDashboard` from `@tserf/dashboard`.
   */
  readonly httpApp?: StartHttpApp | undefined;
  /** The RPC listener, if it is already open. */
  readonly rpcListener?: RpcListener | undefined;
  /**
   * Called on `tserf reload` to reread and apply the configuration. Without it, that command fails.
   */
  readonly reload?: (() => Promise<ReloadReport>) | undefined;
  /**
   * For a caller that joins `startJoin` and `retryJoin` itself: resolves when its first attempt has
   * ended. The agent owns no keys until then.
   */
  readonly firstJoin?: Promise<void> | undefined;
}

/**
 * Starts an agent, which is a cluster node plus services such as the RPC server. It looks for the
 * seeds in `startJoin` and `retryJoin` in the background, if there are any. Several agents can run in
 * one process. An agent with plugins stays offline until their `setup` has run; see `agent.online`.
 *
 * @throws {ConfigError} If an entry of `handlers` is invalid, or its plugin cannot be loaded. Also if
 *   an agent with `handlers` or `operators` would listen on more than loopback without a key, unless
 *   `isNetworkTrusted` is set.
 * @throws {AgentStartError} If an address, file or service cannot be used. Nothing is left open in
 *   that case.
 * @example
 * ```ts
 * const agent = await startAgent({ node: 'web-1', keyringFile: 'keyring.json', handlers: [{ use: './greeter.js' }] });
 * await agent.join(['10.0.0.5']);
 * ```
 */
export async function startAgent(
  options: AgentOptions,
  {
    onLog,
    httpApp,
    reload,
    firstJoin,
    rpcListener = new RpcListener(options.rpcAddr ?? defaultConfig.rpcAddr),
    ...internal
  }: StartOptions = {},
): Promise<Agent> {
  const logs = new LogRing();
  let hasFailed = false;
  const log: Log = (level, text) => {
    const record = logRecord(level, text, new Date());
    logs.add(record);
    if (!hasFailed) onLog?.(record);
  };
  const events = new EventLoop();
  let agent: Agent | undefined;
  const lostEvents = new LostEventsWarning((message) => agent?.warn?.('events', message));
  let addressProblem: string | undefined;
  try {
    const config: AgentConfig = {
      ...defaultConfig,
      ...options,
      handlers: await handlersOf(options),
    };
    const keyProblem = missingKey(config);
    if (keyProblem !== undefined) throw keyProblem;
    const tags = await openTags(config, log);
    const downFile = join(dataDirOf(config), '.down');
    await tags.restoreDown(downFile, (changes) => cluster.updateTags(changes));
    const stateFiles = new AgentStateFiles(log);
    const records = await openRecords(config.node, dataDirOf(config), tags, stateFiles);
    await logKeyring(config, log);
    log('INFO', 'agent: Serf agent starting');
    const hasPlugins = config.handlers.some(({ runs }) => isPlugin(runs));
    // The record file stores when this machine first ran under its node name. It is written only if
    // the agent already keeps other state on disk.
    const keepsState = hasPlugins || Boolean(config.operators || config.dataDir);
    const seeds = [...config.startJoin, ...config.retryJoin];
    const discovers = config.discover !== '' || seeds.some(isProviderAddress);
    const ownJoin = seeds.length > 0 ? firstJoin : undefined;
    const searched = Promise.withResolvers<void>();
    const recorder = Promise.withResolvers<Recorder>();
    const [, cluster, ...starts] = await Promise.all([
      keepsState && records.save(),
      startCluster(
        { ...config, tags: tags.current },
        {
          onEvent: (event) => events.take(event),
          logger: loggerOf(log),
          // No event may arrive before the handlers are ready. And plugins may set tags such as
          // `drain` in `setup`, without which peers must not see this node.
          startOffline: true,
          ...(testHook in internal && { [testHook]: internal[testHook] }),
          [ownDiscovery]: {
            firstAttempt: discovers ? searched.promise : ownJoin,
            triesSeeds: ownJoin !== undefined,
            discovers,
            changed: (state) => agent?.joinStateChanged(state),
          },
          [onLostEvents]: (notice) => lostEvents.add(notice),
          [followAddress](notice) {
            addressProblem = addressWarning(notice);
            agent?.warn?.('address', addressProblem);
          },
        },
      ),
      // Load the services while the engine's thread is starting.
      ...services
        .filter(({ isEnabled }) => isEnabled(config))
        .map(({ load }) =>
          load({ httpApp, rpcListener, reload, records, recorder, firstJoin: ownJoin }),
        ),
    ]);
    agent = new NodeAgent<AgentConfig>({
      config,
      reloadableOf,
      logs,
      log,
      events,
      tags,
      stateFiles,
      cluster,
      rpcListener,
    });
    void agent.closed.then(() => lostEvents.stop());
    const starting = startServices(agent, starts);
    agent.goOnlineAfterSetup(
      starting.then(
        () => true,
        () => false,
      ),
    );
    const started = await starting;
    void Promise.all([ownJoin, ...started.map((each) => each.searched)]).then(() =>
      searched.resolve(),
    );
    if (!hasPlugins) await agent.online;
    if (isOpenToNetwork(config) && !config.isNetworkTrusted) log('WARN', openNetworkWarning);
    // The address may have disappeared while the services were starting.
    agent.warn?.('address', addressProblem);
    return agent;
  } catch (error) {
    // Suppress the shutdown log lines, which would bury the cause.
    hasFailed = true;
    await (agent?.shutdown() ?? rpcListener.close());
    throw error;
  }
}

async function startServices(
  agent: Agent,
  starts: readonly ((agent: Agent) => Service | Promise<Service>)[],
): Promise<Service[]> {
  const started: Service[] = [];
  for (const start of starts) {
    const service = await start(agent);
    agent.addService(service);
    started.push(service);
  }
  return started;
}

async function handlersOf({ handlers = [], node, tags = {}, operators }: AgentOptions) {
  if (areResolved(handlers)) return handlers;
  // Imported lazily, because `tserf agent` doesn't need it.
  const { resolveEntries } = await import('./config/resolve-entries.js');
  return resolveEntries(handlers, { name: node, tags }, operators);
}

function areResolved(handlers: readonly object[]): handlers is readonly HandlerConfig[] {
  return handlers.every((handler) => Object.hasOwn(handler, 'runs'));
}

/** The node's tags, from the tags file if there is one. */
async function openTags(config: AgentConfig, log: Log): Promise<LocalTags> {
  try {
    return await LocalTags.open(config, log);
  } catch (cause) {
    if (!(cause instanceof TagsFileError)) throw cause;
    const message = `Failed to setup the Serf agent: ${cause.message}`;
    throw new AgentStartError('SETUP_FAILED', message, { cause });
  }
}

/**
 * Logs the number of keys in the keyring file. The cluster node reads the file separately and
 * reports any errors.
 */
async function logKeyring({ keyringFile, encryptionKey }: AgentConfig, log: Log): Promise<void> {
  if (keyringFile === undefined || encryptionKey !== undefined) return;
  try {
    const { count } = await readKeyringFile(keyringFile);
    log('INFO', `agent: Restored keyring with ${count} keys from ${keyringFile}`);
  } catch (error) {
    if (!(error instanceof KeyringFileError)) throw error;
  }
}
