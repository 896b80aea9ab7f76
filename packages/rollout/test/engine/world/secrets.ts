import type { ManagedResource } from '../../../src/host/managed-resource.js';
import type { Agent } from './agent.js';

/** The name of the auxiliary resource that holds an app's secrets. */
export const secretsOf = (service: string) => `${service}/secrets`;

/** The ground truth about an app's secrets on a machine. They take effect when the app starts. */
export class Secrets {
  stored: string | undefined;
  /** The version that the app was started with. */
  applied: string | undefined;
  #appliedBefore: string | undefined;

  /** Whether the app has to restart by itself. All simulated changes include a restart. */
  isStale(committed: string | undefined): boolean {
    return this.stored === committed && this.applied !== committed;
  }

  /** Called when a release of the app is activated. */
  apply(isRollingBack: boolean): void {
    if (isRollingBack) {
      this.applied = this.#appliedBefore;
      return;
    }
    this.#appliedBefore = this.applied;
    this.applied = this.stored;
  }

  /** Unlike other content, the values can always be fetched. */
  resource(agent: Agent, onStored: (version: string | undefined) => void): ManagedResource {
    const activate: ManagedResource['restore'] & ManagedResource['activate'] = async (
      spec,
      { isReconciling },
    ) => {
      await agent.pause(20);
      this.stored = spec?.version;
      onStored(this.stored);
      if (isReconciling) agent.engines.get('deploy')?.refresh();
    };
    return {
      service: undefined,
      health: undefined,
      drainMs: undefined,
      refuses: async () => agent.machine.refusal,
      prepare: () => agent.pause(100),
      activate,
      restore: activate,
      async start() {},
      async prune() {},
      find: async () => undefined,
      isEmpty: async () => this.stored === undefined,
    };
  }
}
