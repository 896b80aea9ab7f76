import { z } from '@tserf/agent/plugin';
import { CommandError, printLine, showValue } from '@tserf/command';
import { failureText } from '@tserf/command/experimental';
import type { SshAddress } from '@tserf/command/ssh';
import { readJson } from '@tserf/core/internal';
import { decodeInvitation, encodeInvitation, type Invitation } from '../init/invitation.js';
import { type Report, type Request, reportSchema } from '../setup-server/protocol.js';
import { type Facts, factsOf } from './facts.js';
import { type SetupContext, systemPackagesOf } from './flags.js';
import type { ServerPlan } from './plan.js';
import { Remote } from './remote.js';
import { readScript } from './scripts.js';
import { newlyUnreadable } from './unreadable-state.js';

const shownConfigSchema = z.object({ settings: z.object({ bind: z.string() }) });

/** The operations of one command on its servers. Each rejects with a `CommandError`. */
export class Session {
  readonly #context: SetupContext;
  readonly #remotes = new Map<SshAddress, Remote>();
  readonly #withNewPackage = new Set<SshAddress>();

  constructor(context: SetupContext) {
    this.#context = context;
  }

  /** Prints lines, which may contain text from a server. */
  print(...lines: readonly string[]): void {
    for (const line of lines) printLine(this.#context.io.stdout, showValue(line));
  }

  async inspect(address: SshAddress): Promise<Facts> {
    this.print(`Checking ${address}`);
    const packages = systemPackagesOf(this.#context);
    const facts = factsOf(await this.#run(address, readScript('inspect'), packages), packages);
    if (facts.unsupported) throw new CommandError(`unsupported system: ${facts.unsupported}`);
    return facts;
  }

  async invitationFrom(member: SshAddress): Promise<Invitation> {
    try {
      return decodeInvitation(
        (await this.#run(member, readScript('invite'))).get('invitation')?.[0] ?? '',
      );
    } catch (cause) {
      throw new CommandError(`cannot get an invitation from ${member}: ${failureText(cause)}`, {
        cause,
      });
    }
  }

  /** Returns the address that a member is configured with, and the one that `bind` means there. */
  async resolveBind(
    member: SshAddress,
    bind: string,
  ): Promise<{ current: string; wanted: string }> {
    try {
      const messages = await this.#run(member, readScript('bind'), [bind]);
      const read = (key: string) => {
        const shown = readJson(shownConfigSchema, messages.get(key)?.[0] ?? '');
        if (shown === undefined) throw new CommandError('cannot read its configuration');
        return shown.settings.bind;
      };
      return { current: read('current'), wanted: read('wanted') };
    } catch (cause) {
      throw new CommandError(`cannot check -bind on ${member}: ${failureText(cause)}`, { cause });
    }
  }

  /** Has the plan's package check the server's configuration and state, if it replaces another. */
  async checkPackage({ server: { address, facts }, tserfPackage }: ServerPlan): Promise<void> {
    if (tserfPackage === undefined || facts.packageHash === undefined) return;
    this.print(`Checking ${address} with the new package`);
    const args = [facts.format ?? '', tserfPackage.hash];
    await this.#run(address, readScript('check-package'), args, await tserfPackage.read());
  }

  /** Makes a server's changes, and waits until its agent is healthy. */
  async apply(plan: ServerPlan, invitation: Invitation | undefined): Promise<Report> {
    const { server, tserfPackage, systemPackages, becomesSelfManaged, needsPeer } = plan;
    const { address, facts } = server;
    const { bind, timeout } = this.#context.flags;
    if (tserfPackage !== undefined || systemPackages.length > 0) {
      const seconds = String(Math.ceil(timeout / 1_000));
      const args = [facts.format ?? '', tserfPackage?.hash ?? '', seconds, ...systemPackages];
      await this.#run(address, readScript('install'), args, await tserfPackage?.read());
    }
    const request: Request = {
      init: invitation && { invitation: encodeInvitation(invitation), bind },
      write: [...plan.write],
      remove: [...plan.remove],
      becomesSelfManaged,
      usesCaddy: plan.usesCaddy,
      restoresCaddyDropIn: plan.restoresCaddyDropIn,
      admit: facts.outsider,
      joinsDockerGroup: plan.dockerGroup.action === 'join',
      ...(plan.dockerGroup.action === 'leave' && { leavesDockerGroup: true }),
      needsPeer,
      timeoutMs: timeout,
    };
    const messages = await this.#run(address, readScript('configure'), [], JSON.stringify(request));
    const report = readJson(reportSchema, messages.get('report')?.[0] ?? '');
    if (report === undefined)
      throw new CommandError('cannot read its report: pass a -package that matches your tserf');
    const unreadable = newlyUnreadable(
      report.unreadableState,
      facts.unreadableState.get(report.node),
    );
    if (unreadable.length > 0)
      throw new CommandError(
        ['its agent reports unreadable state that it did not report before:', ...unreadable].join(
          '\n',
        ),
      );
    return report;
  }

  /** Whether `apply` has put its tserf package on a server, even if it then failed. */
  hasInstalledOn(address: SshAddress): boolean {
    return this.#withNewPackage.has(address);
  }

  #run(
    address: SshAddress,
    script: string,
    args: readonly string[] = [],
    input: string | Uint8Array = '',
  ) {
    const remote = this.#remotes.get(address) ?? new Remote(address, this.#context.io);
    this.#remotes.set(address, remote);
    const onMessage = (key: string, value: string) => {
      if (key === 'progress') this.print(`  ${value}`);
      if (key === 'installed') this.#withNewPackage.add(address);
    };
    return remote.run(script, { args, input, onMessage });
  }
}
