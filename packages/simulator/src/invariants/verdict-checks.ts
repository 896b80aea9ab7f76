import type { SerfInput, SerfNode, SerfOutput, WatchId } from '@tserf/core/pure';
import type { VirtualTime } from '../determinism/virtual-time.js';
import type { Checked, StepChecks } from './step-checks.js';

/** What the check of a verdict needs to know about a running host. */
export type Watcher = Checked & { readonly node: Pick<SerfNode, 'members' | 'isTserf'> };

/** What happened between a watcher and a member since the watcher's latest dial. */
interface Evidence {
  readonly watch: WatchId;
  readonly member: string;
  stream: 'dialed' | 'established' | 'closed' | 'reset';
  /** Whether a datagram between the two was lost or held up after the stream broke. */
  missedDatagram: boolean;
  /** When the watcher learned that a new connection had failed in a way that counts. */
  portClosedMs: number | undefined;
}

/** A failed connection excuses a verdict for this many probe timeouts. */
const evidenceLifetimeMult = 6;

/**
 * Checks that no member is declared crashed while it is running and reachable. The network, not the
 * node, supplies the evidence. A watcher must have lost an established stream without a goodbye,
 * and must then have failed to reach the member with both a datagram and a new connection. After a
 * reset, that connection must have been refused. The same must have happened to a second watcher,
 * unless the first lists no other live tserf member.
 */
export class VerdictChecks {
  readonly #time: VirtualTime;
  readonly #checks: Pick<StepChecks, 'report'>;
  /** By the names of the watcher and the member. */
  readonly #evidence = new Map<string, Map<string, Evidence>>();
  /** The "watcher member" pairs whose evidence has been complete. */
  readonly #witnesses = new Set<string>();

  constructor(time: VirtualTime, checks: Pick<StepChecks, 'report'>) {
    this.#time = time;
    this.#checks = checks;
  }

  afterStep(host: Watcher, input: SerfInput, outputs: readonly SerfOutput[]): void {
    if (input.type === 'watchOpened' || input.type === 'watchEnded' || input.type === 'portChecked')
      this.#record(host.name, input);
    for (const output of outputs) {
      if (output.type === 'watch') this.#dialed(host.name, output.node, output.watch);
      if (output.type !== 'report' || output.code !== 'crashDetected') continue;
      const problem = this.#problemWith(host, output.node, output.confirmedBy);
      if (problem === undefined) continue;
      this.#checks.report('false-verdict', host, `${output.node} was declared crashed, ${problem}`);
    }
  }

  /** Called for a datagram that no process handles in time. */
  missed(from: string, to: string): void {
    this.#missed(from, to);
    this.#missed(to, from);
  }

  #missed(watcher: string, member: string): void {
    const evidence = this.#evidence.get(watcher)?.get(member);
    if (evidence === undefined || !isBroken(evidence)) return;
    evidence.missedDatagram = true;
    this.#noteWitness(watcher, evidence);
  }

  #dialed(watcher: string, member: string, watch: WatchId): void {
    const known = this.#evidence.get(watcher) ?? new Map<string, Evidence>();
    this.#evidence.set(watcher, known);
    // A restarted process uses the same IDs again.
    for (const old of known.values()) if (old.watch === watch) known.delete(old.member);
    known.set(member, {
      watch,
      member,
      stream: 'dialed',
      missedDatagram: false,
      portClosedMs: undefined,
    });
  }

  #record(watcher: string, input: Extract<SerfInput, { watch: WatchId }>): void {
    const known = [...(this.#evidence.get(watcher)?.values() ?? [])];
    const evidence = known.find(({ watch }) => watch === input.watch);
    if (evidence === undefined) return;
    if (input.type === 'watchOpened') evidence.stream = 'established';
    else if (input.type === 'watchEnded') {
      if (evidence.stream === 'established' && (input.end === 'closed' || input.end === 'reset'))
        evidence.stream = input.end;
    } else {
      const { port } = input;
      const counts = port === 'refused' || (port === 'silent' && evidence.stream === 'closed');
      evidence.portClosedMs = counts ? this.#time.nowMs : undefined;
    }
    this.#noteWitness(watcher, evidence);
  }

  #noteWitness(watcher: string, evidence: Evidence): void {
    if (gapIn(evidence) === undefined) this.#witnesses.add(`${watcher} ${evidence.member}`);
  }

  #problemWith(host: Watcher, member: string, second: string | undefined): string | undefined {
    const evidence = this.#evidence.get(host.name)?.get(member);
    const gap = gapIn(evidence);
    if (gap !== undefined) return gap;
    const ageMs = this.#time.nowMs - (evidence?.portClosedMs ?? 0);
    if (ageMs > evidenceLifetimeMult * host.options.swim.probeTimeoutMs)
      return `although its port was last checked ${Math.round(ageMs)} ms ago`;
    if (second === undefined) {
      const other = otherTserfMember(host, member);
      return other && `without a second watcher, although ${other} is alive`;
    }
    const isWitness = second !== host.name && this.#witnesses.has(`${second} ${member}`);
    return isWitness ? undefined : `although ${second} is no second witness`;
  }
}

function isBroken({ stream }: Evidence): boolean {
  return stream === 'closed' || stream === 'reset';
}

function gapIn(evidence: Evidence | undefined): string | undefined {
  if (evidence === undefined || !isBroken(evidence))
    return 'although no established stream to it broke';
  if (!evidence.missedDatagram) return 'although it was reachable by UDP';
  if (evidence.portClosedMs === undefined)
    return 'although its port was neither refusing, nor silent after an orderly close';
  return undefined;
}

function otherTserfMember({ name: self, node }: Watcher, member: string): string | undefined {
  return node.members().find(({ name, status, address: host, port }) => {
    const isOther = name !== self && name !== member;
    return isOther && status === 'alive' && node.isTserf(name, { host, port });
  })?.name;
}
