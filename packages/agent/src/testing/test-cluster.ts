import { randomBytes } from 'node:crypto';
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { StandardSchemaV1 } from '@standard-schema/spec';
import type { ClusterOptions, Tags } from '@tserf/core';
import { TestNetwork } from '@tserf/core/testing';
import type { HandlerDefinition } from '../plugins/define-handler.js';
import { moduleUrl, registerPlugin } from '../plugins/load-plugin.js';
import { forbidExit } from '../plugins/process-guard.js';
import { refuseUnknownKeys } from './option-keys.js';
import { TestNode } from './test-node.js';
import { type TestOperator, trustDomain, writeOperators } from './test-operator.js';

export interface TestNodeOptions<Input = unknown> {
  readonly name: string;
  readonly tags?: Tags;
  /** The plugin's `with:` options on this node, overriding the cluster's. */
  readonly options?: Input;
  /** With `false`, the node is an agent without the plugin. */
  readonly hasPlugin?: boolean;
}

export interface TestClusterOptions<Input = unknown> {
  /** The nodes, or their names. Default: `node-1`, `node-2` and `node-3`. */
  readonly nodes?: readonly (string | TestNodeOptions<Input>)[];
  /** The plugin's `with:` options. They must be JSON-serializable. */
  readonly options?: Input;
  /**
   * Returns the plugin's `with:` options for each node, overriding `options`. Use it for paths in
   * the node's own directory, for example.
   */
  readonly optionsFor?: (node: Pick<TestNode, 'name' | 'dir'>) => Input;
  /** The operators that all nodes trust. If omitted, the nodes have no `operators` setting. */
  readonly operators?: readonly TestOperator[];
  /**
   * Additional keys for the plugin's `handlers:` entry, such as `{ signed: true, timeout: '2s' }`.
   */
  readonly entry?: Readonly<Record<string, unknown>>;
  /**
   * Additional keys for each node's configuration file, such as `{ signatures: 'log' }`. Any
   * `handlers` are listed after the plugin.
   */
  readonly config?: Readonly<Record<string, unknown>>;
}

/**
 * Runs a plugin on real agents in this process. They listen on ephemeral ports on 127.0.0.1 and
 * keep their files in a temporary directory. They need real time, so don't use fake timers.
 *
 * @example
 * ```ts
 * test('every node backs up its volume', async (t) => {
 *   const ada = new TestOperator('ada');
 *   const cluster = await TestCluster.start(backup, { nodes: ['db-1', 'db-2'], operators: [ada] });
 *   t.after(() => cluster.stop()); // or: await using cluster = …
 *   const node = cluster.node('db-1');
 *   const replies = await node.ask(protocol.queries.run, { volume: 'db' }, { signer: ada });
 *   assert.deepEqual(replies.map(({ status }) => status), ['ok', 'ok']);
 * });
 * ```
 */
export class TestCluster<Input = unknown> {
  /**
   * Crashes nodes, partitions and delays the network, and loses responses. Its `start` adds a member
   * that embeds the library.
   */
  readonly network: TestNetwork;
  readonly #nodes = new Map<string, TestNode>();
  readonly #options: TestClusterOptions<Input>;
  readonly #plugin: { readonly use: string; release(): void };
  readonly #dir: string;
  readonly #settings: Readonly<Record<string, unknown>> & { readonly rpc_auth: string };
  /**
   * Without this guard, a plugin that calls `process.exit` would end the test run and make it look
   * successful.
   */
  readonly #allowExit: () => void;
  #stopping: Promise<void> | undefined;

  /**
   * Starts the nodes. Resolves once the plugin's `setup` has run on all of them and they see each
   * other as alive.
   *
   * @param plugin The plugin definition, or a `use:` specifier relative to the current directory.
   *   `thread: true` requires a specifier.
   * @throws {ConfigError} If an agent would reject the plugin, its options or the configuration.
   * @throws {Error} If `setup` fails.
   */
  static async start<Schema extends StandardSchemaV1>(
    plugin: HandlerDefinition<Schema> | string | URL,
    options: TestClusterOptions<StandardSchemaV1.InferInput<Schema>> = {},
  ): Promise<TestCluster<StandardSchemaV1.InferInput<Schema>>> {
    refuseUnknownKeys(options, ['nodes', 'options', 'optionsFor', 'operators', 'entry', 'config']);
    if (options.entry?.['thread'] && typeof plugin !== 'string' && !(plugin instanceof URL))
      throw new TypeError(
        "with 'thread: true', pass the path or URL of the plugin's module, because the thread has to import it",
      );
    const cluster = new TestCluster(plugin as HandlerDefinition | string | URL, options);
    try {
      for (const node of options.nodes ?? ['node-1', 'node-2', 'node-3']) await cluster.add(node);
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  private constructor(
    plugin: HandlerDefinition | string | URL,
    options: TestClusterOptions<Input>,
  ) {
    const { operators, config } = options;
    this.#options = options;
    this.#plugin =
      typeof plugin === 'string' || plugin instanceof URL
        ? { use: pathOf(plugin), release() {} }
        : registerPlugin(plugin);
    this.#dir = mkdtempSync(join(tmpdir(), 'tserf-test-'));
    this.#allowExit = forbidExit();
    this.#settings = {
      profile: 'local',
      // Tests that start with a failing service should not have to wait for it to be marked down.
      startup_grace: '0s',
      // The key and the token keep out other tests and other users of the machine.
      encrypt_key: randomBytes(32).toString('base64'),
      rpc_auth: randomBytes(16).toString('hex'),
      ...(operators && {
        operators: writeOperators(this.#dir, operators),
        trust_domain: trustDomain,
      }),
      ...config,
    };
    const { encrypt_key: encryptionKey, cluster: label = '' } = this.#settings;
    this.network = new TestNetwork({ encryptionKey, label } as ClusterOptions);
  }

  /** All nodes, including stopped ones, in the order in which they were added. */
  get nodes(): readonly TestNode[] {
    return [...this.#nodes.values()];
  }

  /** Returns a node by name. Throws if there is none. */
  node(name: string): TestNode {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new Error(`the test cluster has no node '${name}'`);
    return node;
  }

  /** Starts another node and joins it to the running ones. Throws the same errors as `start`. */
  async add(given: string | TestNodeOptions<Input>): Promise<TestNode> {
    const own: TestNodeOptions<Input> = typeof given === 'string' ? { name: given } : given;
    refuseUnknownKeys(own, ['name', 'tags', 'options', 'hasPlugin']);
    const { name, tags = {}, hasPlugin = true } = own;
    if (this.#stopping !== undefined) throw new Error('the test cluster has been stopped');
    if (this.#nodes.has(name)) throw new Error(`the test cluster already has a node '${name}'`);
    const dir = mkdtempSync(join(this.#dir, `${encodeURIComponent(name)}-`));
    const { entry, options, optionsFor } = this.#options;
    const pluginEntry = () => ({
      ...entry,
      use: this.#plugin.use,
      with: own.options ?? optionsFor?.({ name, dir }) ?? options,
    });
    const node = new TestNode({
      name,
      dir,
      tags,
      entry: hasPlugin ? pluginEntry() : undefined,
      settings: this.#settings,
      network: this.network,
    });
    this.#nodes.set(name, node);
    await node.start();
    return node;
  }

  /** Stops all nodes and removes their directories. Idempotent. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #stop(): Promise<void> {
    try {
      await Promise.all(this.nodes.map((node) => node.stop()));
    } finally {
      await this.network.stop();
      this.#plugin.release();
      this.#allowExit();
      // Retry, because the agent may still be writing the result of an interrupted command to the
      // audit log. The retries of `rmSync` would not delete a file that has appeared meanwhile.
      await rm(this.#dir, { recursive: true, force: true, maxRetries: 5 });
    }
  }
}

/** Resolves `use` now, because the generated configuration files are in a different directory. */
function pathOf(use: string | URL): string {
  return fileURLToPath(typeof use === 'string' ? moduleUrl(use, process.cwd()) : use);
}
