import { mkdtempSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { addressOf, Member, type Program, untilListed } from './lan-member.ts';
import { Machine } from './machine.ts';

/**
 * Members on machines of their own, and a switch that connects them. All of these are namespaces, so
 * the host's network and firewall stay as they are. They vanish with their processes when this
 * process ends, however it ends.
 */
export class Lan {
  readonly members: Member[] = [];
  readonly switch: Machine;
  readonly #machines: Machine[];
  readonly #dir: string;

  /** Boots the machines, which are numbered from 1. The members don't run yet. */
  static async start(size: number, program: Program | ((number: number) => Program)): Promise<Lan> {
    const dir = mkdtempSync(join(scratchDir(), 'lan-'));
    const lan = new Lan(await Machine.start('switch', dir), dir);
    try {
      await lan.switch.run(`
        ip link add lan up type bridge
        nft add table bridge lan
        nft add chain bridge lan faults '{ type filter hook forward priority 0; }'`);
      const numbers = Array.from({ length: size }, (_, index) => index + 1);
      for (const number of numbers) {
        const own = typeof program === 'function' ? program(number) : program;
        lan.members.push(new Member(await lan.#boot(number, numbers), number, own));
      }
      return lan;
    } catch (error) {
      await lan[Symbol.asyncDispose]();
      throw error;
    }
  }

  private constructor(networkSwitch: Machine, dir: string) {
    this.switch = networkSwitch;
    this.#machines = [networkSwitch];
    this.#dir = dir;
  }

  /**
   * Starts the first member, and then all others at once. Resolves to the seconds from then until
   * all list all.
   */
  async form(): Promise<number> {
    const [seed, ...others] = this.members as [Member, ...Member[]];
    await seed.start();
    const fromMs = performance.now();
    await Promise.all(others.map((member) => member.start(seed)));
    return untilListed(this.members, this.members, 'alive', { fromMs });
  }

  /** Makes the switch drop the packets that match any of these nftables expressions. */
  async drop(...matches: readonly string[]): Promise<void> {
    const rules = matches.map((match) => `add rule bridge lan faults ${match} drop`);
    await this.switch.run(`nft '${rules.join('; ')}'`);
  }

  /** Removes all rules of `drop` in one step. */
  async repair(): Promise<void> {
    await this.switch.run('nft flush chain bridge lan faults');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.stop()));
    rmSync(this.#dir, { recursive: true });
  }

  async #boot(number: number, all: readonly number[]): Promise<Machine> {
    const machine = await Machine.start(`machine-${number}`, this.#dir);
    this.#machines.push(machine);
    await machine.plugInto(this.switch, addressOf(number));
    // By default, all namespaces share room for 1,024 ARP entries, which 33 members exceed.
    // Permanent entries don't count.
    const neighbors = all.map(
      (other) => `neighbor add ${addressOf(other)} lladdr ${macOf(other)} dev lan0 nud permanent`,
    );
    await machine.run(`
      ip link set lan0 address ${macOf(number)}
      ip -batch - <<< '${neighbors.join('\n')}'`);
    return machine;
  }
}

function macOf(number: number): string {
  return `02:00:00:00:00:${number.toString(16).padStart(2, '0')}`;
}

let scratch: string | undefined;

/** Returns a directory that is deleted when this process exits, also after Ctrl-C. */
function scratchDir(): string {
  if (scratch !== undefined) return scratch;
  const dir = mkdtempSync(join(tmpdir(), 'tserf-bench-'));
  process.once('exit', () => rmSync(dir, { recursive: true, maxRetries: 3 }));
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => process.exit(128 + constants.signals[signal]));
  }
  scratch = dir;
  return dir;
}
