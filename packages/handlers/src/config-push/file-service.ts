import { join } from 'node:path';
import type { HandlerContext, Services } from '@tserf/agent/plugin';
import {
  healthOf,
  type ResourceHealth,
  type Rollouts,
  runStepCommand,
  type StepContext,
  StepError,
  serviceLog,
  type VersionSpec,
} from '@tserf/rollout';
import { hookRemedy } from '../shared/command-remedies.js';
import { type Accepted, accept } from './acceptance.js';
import { hideOutput, withoutOutput } from './hide-output.js';
import type { Options, Rule } from './options.js';
import { unlessRefused } from './unless-refused.js';

export interface FileServiceHost extends Pick<Rollouts, 'specs'> {
  readonly context: Pick<HandlerContext<Options>, 'dir' | 'operators' | 'options'> & {
    readonly services: Pick<Services, 'check'>;
  };
}

/** The commands and health checks of the service that reads the files of a push. */
export class FileService {
  readonly #accepted: Accepted;
  readonly #host: FileServiceHost;
  /** Set when `findChecks` found no checks, so there is nothing to wait for. */
  #isUnchecked = false;

  constructor(accepted: Accepted, host: FileServiceHost) {
    this.#accepted = accepted;
    this.#host = host;
  }

  /**
   * Returns the health checks defined by these files' rules. If there are none, falls back to the
   * checks that other rules and plugins define for the service.
   */
  healthFor(paths: readonly string[]): ResourceHealth | undefined {
    const own = [...this.#byRule(paths)].flatMap(
      ([rule, [path = '']]) => healthOf(rule, async () => ({ file: this.#locate(path) })) ?? [],
    );
    const health = allOf(own) ?? this.#borrowedHealth(paths[0] ?? '');
    return health && hideOutput(health, () => this.#seesSecrets);
  }

  /** Determines whether the service has any checks. Call it before evaluating a change. */
  async findChecks(): Promise<void> {
    const { service, rules } = this.#accepted;
    if (service !== undefined && rules.every(({ health }) => health === undefined))
      this.#isUnchecked = (await this.#host.context.services.check(service)) === undefined;
  }

  /** Runs each distinct `reload` command once, or once per file if it contains `{}`. */
  async reload(
    paths: readonly string[],
    override: string | undefined,
    step: StepContext,
  ): Promise<void> {
    const done = new Set<string>();
    for (const [rule, rulePaths] of this.#byRule(paths)) {
      const command = override ?? rule.reload;
      if (command === undefined) continue;
      for (const path of rulePaths) {
        if (done.has(command) && !command.includes('{}')) break;
        done.add(command);
        step.enter('reloading');
        await this.run('reload', command, step, { rule, file: this.#locate(path) });
      }
    }
  }

  /** Runs a command for a file. Its output is hidden if it may contain a secret. */
  async run(
    hook: 'validate' | 'reload',
    command: string,
    step: Pick<StepContext, 'signal' | 'restartMarkerOf'>,
    {
      rule,
      file,
      isSecret,
    }: { readonly rule: Rule; readonly file: string; readonly isSecret?: boolean },
  ): Promise<void> {
    await runStepCommand(command, step, {
      name: `the hook '${hook}'`,
      timeoutMs: rule.command_timeout,
      remedy: hookRemedy,
      file,
      keepBackground: hook === 'reload',
    }).catch((error) => {
      throw isSecret || this.#seesSecrets ? withoutOutput(error) : error;
    });
  }

  /** Whether the commands might read a secret. All files under one rule share the same commands. */
  get #seesSecrets(): boolean {
    const { context, specs } = this.#host;
    const sharesRule = ({ resource }: VersionSpec) => {
      const other = unlessRefused(() => accept(resource, context));
      return other?.rules.some((rule) => this.#accepted.rules.includes(rule));
    };
    return specs().some((spec) => spec.content['secretFor'] !== undefined && sharesRule(spec));
  }

  /**
   * Returns the checks that other rules and plugins define for the service. The result has no
   * `watch`, because those rules and plugins already monitor their own checks.
   */
  #borrowedHealth(path: string): ResourceHealth | undefined {
    const { service, rules } = this.#accepted;
    const rule = rules.find((each) => each.service === service);
    if (service === undefined || rule === undefined || this.#isUnchecked) return undefined;
    return {
      timeoutMs: rule.health_timeout,
      healthyForMs: rule.healthy_for,
      check: async () => {
        const { problem } = (await this.#host.context.services.check(service)) ?? {};
        if (problem !== undefined) throw new StepError(`${service}: ${problem}`);
      },
      output: (signal) => serviceLog(rule, { file: this.#locate(path), signal }),
    };
  }

  #byRule(paths: readonly string[]): ReadonlyMap<Rule, readonly string[]> {
    const byRule = new Map<Rule, string[]>();
    for (const path of paths) {
      const rule = unlessRefused(() => this.#accepted.ruleOf(path));
      if (rule !== undefined) byRule.set(rule, [...(byRule.get(rule) ?? []), path]);
    }
    return byRule;
  }

  #locate(path: string): string {
    return join(this.#host.context.options.root, path);
  }
}

/** Combines checks into one that passes only if all of them do. */
function allOf(checks: readonly ResourceHealth[]): ResourceHealth | undefined {
  const [first, second] = checks;
  if (first === undefined || second === undefined) return first;
  return {
    ...first,
    timeoutMs: Math.max(...checks.map(({ timeoutMs }) => timeoutMs)),
    healthyForMs: Math.max(...checks.map(({ healthyForMs }) => healthyForMs)),
    async check(signal) {
      for (const health of checks) await health.check(signal);
    },
  };
}
