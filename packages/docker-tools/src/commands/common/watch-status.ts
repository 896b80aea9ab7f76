import type { Paint, ScreenSize, View } from '@tserf/command/terminal';
import { type Cell, joinCells } from '@tserf/command/terminal';
import type { ClusterStatus, NodeStatus } from '../../cluster/status.js';
import { type PacketRate, statusTable } from './cluster-text.js';

/** Renders the full screen, truncated to the terminal size. */
export function renderStatus(
  { sample, last, clock }: View<ClusterStatus>,
  { rows, columns }: ScreenSize,
  paint: Paint,
): readonly string[] {
  const { name, nodes, isComplete } = sample.status;
  const [heading = '', ...table] = statusTable(nodes, ratesBetween(last, sample)).split('\n');
  const summary = isComplete ? 'all agents see all members as alive' : 'incomplete';
  const above: Cell[][] = [
    [[`${name} · ${summary}`, isComplete ? paint.green : paint.red]],
    [],
    [[heading, paint.dim]],
  ];
  const legend = 'SENT, RECEIVED: packets per second';
  const below: Cell[][] = [[], [[`${clock}  ${legend}  q quit`, paint.bold]]];
  const room = Math.max(0, rows - above.length - below.length);
  const shown = table.slice(0, room).map((line, at): Cell[] => [[line, colorOf(nodes[at], paint)]]);
  return [...above, ...shown, ...below].slice(0, rows).map((line) => joinCells(line, columns));
}

type Look = View<ClusterStatus>['sample'];

/** Computes packet rates from two samples of the interface counters. */
function ratesBetween(last: Look | undefined, { status, atMs }: Look) {
  const rates = new Map<string, PacketRate>();
  for (const { name, veth, traffic } of status.nodes) {
    const before = last?.status.nodes.find((node) => node.name === name);
    // Only compare samples from the same interface. A restarted container gets a new one, whose
    // counters start at zero.
    if (last === undefined || !traffic || !before?.traffic || before.veth !== veth) continue;
    const seconds = (atMs - last.atMs) / 1_000;
    const rate = (now: number, then: number) => Math.round((now - then) / seconds);
    rates.set(name, {
      sent: rate(traffic.sentPackets, before.traffic.sentPackets),
      received: rate(traffic.receivedPackets, before.traffic.receivedPackets),
    });
  }
  return rates;
}

function colorOf(node: NodeStatus | undefined, paint: Paint): (text: string) => string {
  if (node === undefined || node.state !== 'running') return paint.red;
  return node.seenAliveBy < node.askedOthers ? paint.yellow : (text) => text;
}
