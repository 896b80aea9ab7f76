import type { AppSecrets } from '../../../../handlers/src/deploy/app/app.js';
import type { EngineStep, ManagedResource } from '../../../src/host/managed-resource.js';
import { compare } from '../../../src/protocol/precedence.js';
import type { VersionSpec } from '../../../src/protocol/spec.js';
import type { Agent } from './agent.js';
import type { Service } from './service.js';

/** The name of the auxiliary resource that holds an app's secrets. */
export const secretsOf = (service: string) => `${service}/secrets`;

type Values = Readonly<Record<string, string>>;

const valuesOf = (version: string | undefined): Values =>
  version === undefined ? {} : { TOKEN: `secret-${version}` };

const opened = (spec: VersionSpec | undefined) =>
  spec && {
    spec: { id: spec.id, atMs: spec.atMs, overrides: spec.overrides },
    values: valuesOf(spec.version),
  };

export const versionOfSecrets = (values: Values) => values['TOKEN']?.replace('secret-', '');

/** The ground truth about an app's secrets on a machine. They take effect when the app starts. */
export class Secrets {
  /** The version that the app was started with. */
  applied: string | undefined;
  readonly #service: Service;
  readonly #seen = new Map<string | undefined, VersionSpec | undefined>();
  #current: VersionSpec | undefined;
  /** The committed version, while a rollout has replaced it. Only the running agent knows it. */
  #replaced: VersionSpec | undefined;

  constructor(service: Service) {
    this.#service = service;
  }

  get stored(): string | undefined {
    return this.#current?.version;
  }

  /** The newest committed version that the node has heard of. */
  get committed(): string | undefined {
    const { machine, name } = this.#service;
    return machine.agent?.engines.get('deploy')?.parts.store.newest(secretsOf(name))?.version;
  }

  /** Whether the node stores a committed version that is newer than this one. */
  isOutdated(version: string | undefined): boolean {
    if (this.#current === undefined || this.stored !== this.committed) return false;
    const spec = this.#seen.get(version);
    return spec === undefined || compare(spec, this.#current) < 0;
  }

  /** All simulated changes include a restart. */
  forApp(): AppSecrets {
    this.#replaced = undefined;
    return {
      missing: async () => undefined,
      unrecorded: async () => undefined,
      async recordNone() {},
      async awaitCommit() {},
      current: async () => opened(this.#current),
      committed: async () => opened(this.#committedSpec),
      values: async () => valuesOf(this.stored),
      areDue: async () => this.stored === this.committed,
    };
  }

  /** Unlike other content, the values can always be fetched. */
  resource(agent: Agent, onStored: (version: string | undefined) => void): ManagedResource {
    const store = async (spec: VersionSpec | undefined, { isReconciling }: EngineStep) => {
      await agent.pause(20);
      this.#replaced = this.#committedSpec;
      this.#current = spec;
      this.#seen.set(spec?.version, spec);
      onStored(this.stored);
      if (isReconciling) agent.engines.get('deploy')?.refresh();
    };
    return {
      service: undefined,
      health: undefined,
      drainMs: undefined,
      refuses: async () => agent.machine.refusal,
      prepare: () => agent.pause(100),
      activate: store,
      restore: store,
      async start() {},
      async prune() {},
      find: async () => undefined,
      isEmpty: async () => this.stored === undefined,
    };
  }

  get #committedSpec(): VersionSpec | undefined {
    return [this.#current, this.#replaced].find((each) => each?.version === this.committed);
  }
}
