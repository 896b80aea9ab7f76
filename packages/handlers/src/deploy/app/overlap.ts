// See docs/reference/app-runtime.md, "Changes without downtime".

import { type AcceptedSpec, type Overlap, type StepContext, StepError } from '@tserf/rollout';
import type { AppContext } from './app.js';
import type { AppState } from './app-state.js';
import { pathOn } from './health-path.js';
import { type AppOptions, takesPort } from './options.js';
import { assertPortIsFree } from './port-conflicts.js';
import { onPort } from './ports.js';
import { isSameRelease } from './release.js';
import type { InstallStep } from './runtime.js';
import type { AppSettings, Settings } from './settings.js';
import { siteHealth } from './site-health.js';

interface OverlapParts {
  readonly state: AppState;
  readonly settings: AppSettings;
  /** Whether applying a spec would rebuild the release that is running. */
  needsRepair(spec: AcceptedSpec): boolean;
  /** Does what a release needs before it starts, in place or not. */
  beforeStart(settings: Settings, step: InstallStep): Promise<void>;
  /** The same for a release that a rollback returns to. */
  beforeReturn(settings: Settings, step: StepContext): Promise<void>;
  /** Undoes what a spare that has stopped has changed for the active release. Never rejects. */
  afterSpare(active: Settings, spare: Settings, signal: AbortSignal): Promise<void>;
  /** Records that the node has rolled back from a release. Never rejects. */
  markFailed(settings: Settings): Promise<void>;
}

/** Runs a second instance of an app during a change. */
export class AppOverlap implements Overlap {
  readonly #context: AppContext;
  readonly #parts: OverlapParts;

  constructor(context: AppContext, parts: OverlapParts) {
    this.#context = context;
    this.#parts = parts;
  }

  async plan(spec: AcceptedSpec): ReturnType<Overlap['plan']> {
    const { state, settings, needsRepair } = this.#parts;
    const { active } = settings;
    if (active === undefined) return { obstacle: 'the settings that it runs with are unknown' };
    if (needsRepair(spec)) return { obstacle: 'its release is damaged, and has to be rebuilt' };
    // Until a release is prepared, assume that it is defined like the running one.
    const { definition } = state.recorded(await state.releaseFor(spec)) ?? active;
    const next = settings.optionsOf({ definition });
    if (!next.overlap) return { obstacle: "'overlap' is turned off" };
    if (!settings.options.overlap)
      return { obstacle: "the running release still has 'overlap' turned off" };
    return sparePortOf(next, active);
  }

  async startSpare(spec: AcceptedSpec, port: number, context: StepContext): Promise<void> {
    const { state, settings, beforeStart } = this.#parts;
    const step = { ...context, spec };
    const spare = await this.#asSpare(await state.desired(spec, step), port);
    await settings.setSpare(spare);
    await beforeStart(spare, step);
    await state.runtime.startSpare?.(spare, step);
  }

  async restoreSpare(spec: AcceptedSpec, port: number, step: StepContext): Promise<void> {
    const { state, settings, beforeReturn } = this.#parts;
    const spare = await this.#asSpare(await state.lastHealthy(spec, step), port);
    await settings.restoreSpare(spare);
    await beforeReturn(spare, step);
    await state.runtime.startSpare?.(spare, step);
  }

  get spare(): Overlap['spare'] {
    const { state, settings } = this.#parts;
    const { spare, masking } = settings;
    const health =
      spare &&
      siteHealth(this.#context, spare, (check) =>
        state.runtime.spareHealth?.({ ...spare, health: check }),
      );
    if (spare === undefined || health === undefined) return undefined;
    return {
      version: spare.version,
      health: {
        ...health,
        timeoutMs: settings.optionsOf(spare).health_timeout,
        check: (signal) => masking.masked(health.check(signal)),
        output: async (signal) => (await masking.masker())(await health.output(signal)),
      },
    };
  }

  async switchTo(port: number, step: StepContext): Promise<void> {
    const { settings } = this.#parts;
    if (settings.spare?.port === port) await settings.swap();
    await this.#select(port, step);
  }

  async switchBack(port: number, step: StepContext): Promise<void> {
    const { settings, markFailed } = this.#parts;
    const { active, spare } = settings;
    if (spare?.port === port) {
      if (active !== undefined && !isSameRelease(active, spare)) await markFailed(active);
      await settings.swapBack();
    }
    await this.#select(port, step);
  }

  async stopSpare(signal: AbortSignal): Promise<void> {
    const { state, settings, afterSpare } = this.#parts;
    settings.assertReadable();
    const { active, spare } = settings;
    if (spare === undefined) return;
    await state.runtime.stopSpare?.(spare, signal);
    if (active !== undefined) await afterSpare(active, spare, signal);
    await settings.clearSpare();
  }

  async #asSpare(wanted: Settings, port: number): Promise<Settings> {
    const { state, settings } = this.#parts;
    const spare = { ...onPort(wanted, port), isSecond: !settings.active?.isSecond };
    if (spare.port !== port) throw new StepError("the app's ports have just changed: try again");
    await assertPortIsFree(this.#context, spare, state.runtime);
    return spare;
  }

  async #select(port: number, step: StepContext): Promise<void> {
    const { state, settings } = this.#parts;
    const { active } = settings;
    if (active?.port !== port) throw new StepError(`the app no longer runs on port ${port}`);
    // The instance keeps the secrets that it runs with, but its workers are about to start.
    await state.runtime.selectSpare?.(await settings.withCommittedSecrets(active), step);
  }
}

function sparePortOf(next: AppOptions, active: Settings): Awaited<ReturnType<Overlap['plan']>> {
  const { port, spare_port, health } = next;
  if (!takesPort(next)) return { obstacle: "its 'docker_options' don't use $PORT" };
  if (port !== active.port) return { obstacle: 'its port changes' };
  if (spare_port === undefined) return { obstacle: "its entry has 'port', but no 'spare_port'" };
  // Docker listens on a container's port before the app does.
  if (health === undefined && next.image !== undefined)
    return { obstacle: "it has no 'health' check" };
  // The old release would answer for the new one.
  if (health !== undefined && (health.command ?? pathOn(health, port)) === undefined)
    return { obstacle: "its 'health' is an address, and not a path such as /up" };
  return { port: spare_port };
}
