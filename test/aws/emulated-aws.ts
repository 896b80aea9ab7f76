import { expect } from 'vitest';
import { policyCommands, policyFor } from '../../packages/aws-tools/src/account/policy.ts';
import { runInProcess } from '../harness/in-process.ts';
import { expectNoPlaceholders } from '../harness/placeholders.ts';
import type { Finished } from '../harness/processes.ts';
import { FaultyAws } from './aws-faults.ts';
import { type Moto, startMoto } from './moto.ts';

/** How the standard error of a destructive command begins. */
export const namesAccount = /^Account 123456789012, region us-east-1, as arn:aws:\S+\n/;

/** The AWS emulator, behind a fault-injecting proxy. */
export class EmulatedAws {
  readonly moto: Moto;
  readonly proxy: FaultyAws;
  /** Environment variables that point a process at the emulator. */
  readonly environment: Readonly<Record<string, string>>;
  /** The combined output of all commands so far. */
  output = '';

  /** Starts the emulator and points the current process at it. */
  static async start(): Promise<EmulatedAws> {
    const moto = await startMoto();
    return new EmulatedAws(moto, await FaultyAws.start(moto.url));
  }

  private constructor(moto: Moto, proxy: FaultyAws) {
    this.moto = moto;
    this.proxy = proxy;
    this.environment = { ...moto.environment, AWS_ENDPOINT_URL: proxy.url };
    // The AWS SDK reads `process.env`.
    Object.assign(process.env, this.environment);
  }

  /**
   * Runs a `tserf aws` command, and asserts that it stays within its IAM policy and prints no
   * secrets or placeholders.
   */
  async run(...args: readonly string[]): Promise<Finished> {
    const from = this.proxy.requests.length;
    const finished = await runInProcess(['aws', ...args], process.env);
    this.output += finished.stdout + finished.stderr;
    expect(this.output).not.toContain(this.environment['AWS_SECRET_ACCESS_KEY']);
    expectNoPlaceholders(finished.stdout, finished.stderr);

    const [group = '', word = ''] = args;
    const name = policyCommands.includes(group) ? group : `${group} ${word}`;
    const policy = policyFor([args.includes('-apply') ? `${name} -apply` : name]);
    const allowed = policy.Statement.flatMap(({ Action }) => Action);
    const used = this.proxy.requests.slice(from).map(({ action }) => action);
    // Looking up the caller's identity requires no permission.
    const others = used.filter((each) => !each.startsWith('sts:') && !allowed.includes(each));
    expect(others, `missing from the policy of ${name}`).toEqual([]);
    return finished;
  }

  /** Clears all faults and deletes all resources. */
  async reset(): Promise<void> {
    this.proxy.faults = [];
    await this.moto.reset();
  }

  async stop(): Promise<void> {
    await this.proxy.stop();
    await this.moto.stop();
  }
}
