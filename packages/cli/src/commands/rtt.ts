import type { CoordinateRecord } from '@tserf/client';
import { CommandError, defineAgentCommand, printLine, showValue } from '@tserf/command';
import { failureText, printFailure } from '@tserf/command/experimental';
import { distanceNanoseconds, goQuote } from '@tserf/core/internal';

export const command = defineAgentCommand({
  usage: 'rtt [options] node1 [node2]',
  description:
    "Estimates the round-trip time between two members from their network coordinates, without sending a packet. The second member defaults to the agent's own node.",
  argument: 'node',
  examples: [['tserf rtt web-1 db-1', 'Estimate the round-trip time between two members.']],
  failure: 'Error getting coordinates',
  async run(context, client) {
    const { args, io } = context;
    let [first = '', other] = args;
    if (other === undefined) {
      try {
        other = (await client.stats())['agent']?.['name'] ?? '';
      } catch (error) {
        return printFailure(context, 'Error querying agent', failureText(error));
      }
    }

    const coordinates: CoordinateRecord[] = [];
    for (const node of [first, other]) {
      const coordinate = await client.coordinate(node);
      if (coordinate === undefined) {
        printLine(io.stdout, `Could not find a coordinate for node ${goQuote(node)}`);
        return 1;
      }
      coordinates.push(coordinate);
    }
    const [a, b] = coordinates as [CoordinateRecord, CoordinateRecord];
    if (a.vec.length !== b.vec.length)
      throw new CommandError(
        `the coordinates have different dimensions (${a.vec.length} and ${b.vec.length})`,
      );
    // As in Serf, a node's distance to itself is not zero (protocol/command-line §4.12).
    const ms = distanceNanoseconds(a, b) / 1e6;
    const pair = `${showValue(first)} <-> ${showValue(other)}`;
    const text = `Estimated ${pair} rtt: ${ms.toFixed(3)} ms`;
    return { text, json: { nodes: [first, other], rtt_ms: ms } };
  },
});
