import type { ManagedResource } from '../../../src/host/managed-resource.js';
import type { Agent } from './agent.js';

/** The name of the auxiliary resource that holds an app's secrets. */
export const secretsOf = (service: string) => `${service}/secrets`;

/** The ground truth about an app's secrets on a machine. They take effect when the app starts. */
export class Secrets {
  stored: string | undefined;
  /** The version that the app was started with. */
  applied: string | undefined;
  /** Whether they have changed outside a rollout, so that the app has to restart by itself. */
  isMissed = false;
  #isRolledBack = false;
  #storedBy: Agent | undefined;
  #appliedBefore: string | undefined;

  /**
   * Whether a fault may have kept the app from starting with the stored values. Such a restart is not
   * retried: the app reports that it is pending.
   */
  get mayAwaitRestart(): boolean {
    const machine = this.#storedBy?.machine;
    return (
      this.#isRolledBack || machine?.agent !== this.#storedBy || machine?.disk.wasFull === true
    );
  }

  /** Called when a release of the app is activated. */
  apply(isRollingBack: boolean): void {
    this.#isRolledBack = isRollingBack;
    if (isRollingBack) {
      this.applied = this.#appliedBefore;
      return;
    }
    this.#appliedBefore = this.applied;
    this.applied = this.stored;
    this.isMissed = false;
  }

  /** Unlike other content, the values can always be fetched. */
  resource(agent: Agent, onStored: (version: string | undefined) => void): ManagedResource {
    return {
      service: undefined,
      health: undefined,
      drainMs: undefined,
      refuses: async () => agent.machine.refusal,
      prepare: () => agent.pause(100),
      activate: async (spec, { isReconciling }) => {
        await agent.pause(20);
        if (isReconciling && this.stored !== spec?.version) this.isMissed = true;
        this.stored = spec?.version;
        this.#storedBy = agent;
        onStored(this.stored);
        if (this.isMissed) agent.engines.get('deploy')?.refresh();
      },
      async start() {},
      async prune() {},
      find: async () => undefined,
      isEmpty: async () => this.stored === undefined,
    };
  }
}
