import { join } from 'node:path';
import { reasonOf } from '@tserf/agent/experimental';
import {
  type CallFunctions,
  defineHandler,
  type HandlerDefinition,
  type Protocol,
  z,
} from '@tserf/agent/plugin';
import type { MemberEvent, SerfMember } from '@tserf/core';
import { readStatus } from '../client/requests.js';
import { ContentStore } from '../content/content-store.js';
import { StoreJobs } from '../content/store-jobs.js';
import { selectedNames } from '../desired-state/placement.js';
import { Engine } from '../engine/engine.js';
import type { ManagedResource } from '../host/managed-resource.js';
import { actionFor, type Content, type RolloutKind } from '../protocol/kind.js';
import { hasVersion, manifestOf, type VersionSpec } from '../protocol/spec.js';
import { uninstall } from '../reconciliation/uninstall.js';
import { agentHost } from './agent-host.js';
import type {
  RolloutContext,
  RolloutFunctions,
  RolloutPluginSettings,
  Rollouts,
} from './definition.js';
import { manageResource } from './manage-resource.js';
import { queryFunctions, transferHost } from './queries.js';
import { findContent, requestFunctions } from './requests.js';
import { withUnsigned } from './validate.js';

/**
 * The argument of {@link defineRolloutPlugin}. A stateless plugin defines its functions directly on
 * this object. A stateful plugin returns them from `setup`.
 */
export type RolloutPluginDefinition<
  Options,
  C extends Content,
  Own extends Protocol,
> = RolloutPluginSettings<Options, C> &
  (
    | (RolloutFunctions<NoInfer<Options>, NoInfer<C>> & {
        readonly setup?: undefined;
        readonly protocol?: undefined;
      })
    | {
        /**
         * The plugin's own requests and queries. The protocol must name the same plugin as `kind`,
         * and `setup` must return their handlers.
         */
        readonly protocol?: Own;
        /**
         * Runs once, before interrupted rollouts resume. The functions that it returns can share
         * state through its closure.
         */
        setup(
          context: RolloutContext<Options>,
          rollouts: Rollouts,
        ): SetupResult<Options, C, Own> | Promise<SetupResult<Options, C, Own>>;
      }
  );

type SetupResult<Options, C extends Content, Own extends Protocol> = RolloutFunctions<
  NoInfer<Options>,
  NoInfer<C>
> &
  NoInfer<FunctionsOf<Own, 'requests'> & FunctionsOf<Own, 'queries'>>;

type FunctionsOf<Own extends Protocol, Part extends 'requests' | 'queries'> = [
  keyof Own[Part],
] extends [never]
  ? unknown
  : { readonly [_ in Part]: CallFunctions<Own[Part]> };

/** A handler plugin created by {@link defineRolloutPlugin}. */
export interface RolloutPlugin extends HandlerDefinition {}

type NoProtocol = Protocol<Record<never, never>, Record<never, never>>;

/**
 * Defines the plugin for a rollout kind. Given a {@link Resource}, it provides signed commands,
 * canaries, batches, health checks, rollback, reconciliation, file transfer, status, history and a
 * dashboard view. Use the result as the module's default export.
 *
 * The agent needs the `operators` setting, unless the plugin is configured with `unsigned: true`.
 *
 * @throws {TypeError} If `protocol` names another plugin, or reuses the name of a built-in request
 *   or query.
 * @example
 * ```ts
 * export default defineRolloutPlugin({
 *   kind,
 *   options: z.strictObject({ dir: z.string() }),
 *   resource(name, { options }) {
 *     if (!/^\w+$/.test(name)) return undefined;
 *     const write = (spec?: Spec) => replaceFile(join(options.dir, name), spec?.version ?? '', 0o644);
 *     return { activate: write, restore: write };
 *   },
 * });
 * ```
 */
export function defineRolloutPlugin<
  C extends Content,
  Options extends object = Record<never, never>,
  Own extends Protocol = NoProtocol,
>(definition: RolloutPluginDefinition<Options, C, Own>): RolloutPlugin {
  // The type parameters only exist to help plugin authors. The engine validates content at run time
  // and treats all kinds alike.
  const untyped = definition as unknown as RolloutPluginDefinition<object, Content, Protocol>;
  const { kind, options = z.strictObject({}) } = untyped;
  const auxiliaryRoles = kind.auxiliaries ? [`${kind.auxiliaries.command}.*/*`] : [];
  return defineHandler({
    name: kind.plugin,
    platforms: untyped.platforms,
    privileged: true,
    takesSignedCommands: {
      roles: [`${kind.action}.*`, ...auxiliaryRoles, ...(untyped.otherRoles ?? [])],
      unless: 'unsigned',
    },
    options: withUnsigned(options),
    review: (given, place) => untyped.review?.(given, place) ?? {},
    async checkState(context) {
      // Imported lazily, because an agent never needs it.
      const { checkState } = await import('./check-state.js');
      await checkState(untyped, context);
    },
    protocol: mergedProtocol(kind, untyped.protocol),
    setup: (context) => start(untyped, context),
  });
}

async function start(
  definition: RolloutPluginDefinition<object, Content, Protocol>,
  context: RolloutContext,
) {
  const { kind, files } = definition;
  const limits = () => (typeof files === 'function' ? files(context.options) : files);
  // Register the prerequisite check first, because other plugins do not wait for this one to start.
  let started: Engine | undefined;
  context.leases?.prerequisites.add(async (service) => {
    if (!definition.neededBy?.(context.options).includes(service)) return undefined;
    return started ? started.missingFor(service) : `waiting for the plugin ${kind.plugin} to start`;
  }, context.signal);
  // The engine looks up each resource several times in every round.
  const managed = new WeakMap<object, ManagedResource>();
  function lookUp(name: string) {
    try {
      const resource = functions.resource(name, context);
      if (resource && !managed.has(resource))
        managed.set(resource, manageResource(resource, kind, content));
      return { resource: resource && managed.get(resource) };
    } catch (error) {
      // Return the error instead of throwing it. The engine also looks up resources during
      // bookkeeping, where an exception would halt steps and reconciliation for every resource.
      return { reason: reasonOf(error) };
    }
  }
  const host = agentHost(context, kind, {
    resource: (name) => lookUp(name).resource,
    whyMissing: (name) => lookUp(name).reason ?? `this node has no ${kind.noun} ${name}`,
    resources: () => functions.resourceNames?.(context) ?? [],
    serviceOwners: () => functions.serviceOwners?.(),
    action: (name) => functions.action?.(name) ?? actionFor(kind, name),
    async locate(version) {
      const manifest = manifestOf(version);
      return manifest === undefined ? undefined : content.transfer.locate(manifest);
    },
    async prefetch(version) {
      const manifest = manifestOf(version);
      if (manifest === undefined || (await content.transfer.has(manifest))) return;
      await content.files(manifest).fetch({ from: [], signal: context.signal });
    },
  });
  const engine = await Engine.open(host);
  const content: ContentStore = new ContentStore(transferHost(context, kind), {
    jobs: await StoreJobs.open({
      dir: join(context.dir, 'content'),
      limits: () => limits() ?? { maxEntries: 0, maxBytes: 0 },
      signal: context.signal,
    }),
    log: context.log,
    mayRead: (manifest, member) => isTargetOf(announcedSpecs(engine), manifest, member),
    isAnnounced: (manifest) => manifestsOf(announcedSpecs(engine)).includes(manifest),
    needed: async () => [
      ...((await functions.keptManifests?.()) ?? []),
      ...manifestsOf(neededSpecs(engine)),
    ],
  });
  const { store } = engine.parts;
  const rollouts: Rollouts = {
    files: (manifest) => content.files(manifest),
    requireSpecs: () => engine.parts.coordinator.requireSpecs(),
    specs: () => engine.specs,
    desired: (resource) =>
      store.desiredFor(context.self, resource) ?? store.forgetFor(context.self, resource),
    find: (resource, version) => findContent(engine, resource, version),
    status: () => readStatus(engine.requests.status),
    standing: (resource) => engine.standing(resource),
    refresh: () => engine.refresh(),
    uninstall: (resource, removal, work) => uninstall(engine.parts, resource, removal, work),
  };
  const functions: RolloutFunctions & { readonly requests?: object; readonly queries?: object } =
    definition.setup === undefined ? definition : await definition.setup(context, rollouts);
  await engine.start();
  functions.start?.();
  started = engine;

  return {
    requests: {
      ...functions.requests,
      ...requestFunctions({ context, kind, engine, content, limits, functions }),
    },
    queries: { ...functions.queries, ...queryFunctions(kind, engine, content.transfer) },
    onMembers(event: MemberEvent) {
      const joined = event.type === 'member-join' ? event.members : [];
      engine.membersChanged(joined.map(({ name }) => name));
      functions.onMembers?.(event);
    },
    async reconfigure() {
      await functions.reconfigure?.(context);
      await engine.configured();
    },
    onReload: () => engine.reloaded(),
    async onRetire() {
      await engine.stop();
      return functions.onRetire?.();
    },
    async stop() {
      await Promise.all([functions.stop?.(), engine.stop()]);
      content.stop();
    },
  };
}

function mergedProtocol({ protocol }: RolloutKind, own: Protocol | undefined): Protocol {
  if (own === undefined) return protocol;
  if (own.plugin !== protocol.plugin)
    throw new TypeError(
      `the protocol is for '${own.plugin}', but the kind is for '${protocol.plugin}'`,
    );
  for (const part of ['requests', 'queries'] as const) {
    const taken = Object.keys(own[part]).find((name) => name in protocol[part]);
    if (taken !== undefined)
      throw new TypeError(`'${taken}' is reserved for the built-in ${part} of rollout plugins`);
  }
  return {
    plugin: protocol.plugin,
    traits: [...protocol.traits, ...own.traits],
    requests: { ...protocol.requests, ...own.requests },
    queries: { ...protocol.queries, ...own.queries },
  };
}

/**
 * Returns the specs whose files must be retained. This excludes the coordinator's finished
 * rollouts.
 */
function neededSpecs({ parts }: Engine): VersionSpec[] {
  const { store, executors, coordinator, previews, dryRuns } = parts;
  // An unreadable record may refer to any files, so none may be deleted.
  store.assertReadable();
  executors.assertReadable();
  const running = coordinator.specs.filter(({ id }) => coordinator.running(id) !== undefined);
  const installed = executors.all.flatMap(({ specs }) => specs);
  return [
    ...store.all.filter(hasVersion),
    ...installed,
    ...running,
    ...previews.specs,
    ...dryRuns.specs,
  ];
}

/** Returns the specs whose targets may fetch files from this node. */
function announcedSpecs(engine: Engine): VersionSpec[] {
  return [...engine.specs, ...engine.parts.dryRuns.specs];
}

/** Returns the manifests that are needed to apply these specs or to roll them back. */
function manifestsOf(specs: readonly VersionSpec[]): string[] {
  const versions = specs.flatMap((spec) => [spec, ...(spec.before ?? [])]);
  return versions.flatMap((version) => manifestOf(version) ?? []);
}

/**
 * Whether a member may read a manifest's files. It may only if it is a target of a spec that
 * references the manifest, as either the new version or the member's own previous version.
 */
async function isTargetOf(specs: readonly VersionSpec[], manifest: string, member: SerfMember) {
  const selects = async ({ to }: Pick<VersionSpec, 'to'>) =>
    (await selectedNames(to, [member])).size > 0;
  for (const spec of specs)
    for (const each of [spec, ...(spec.before ?? [])])
      if (manifestOf(each) === manifest && (await selects(spec)) && (await selects(each)))
        return true;
  return false;
}
