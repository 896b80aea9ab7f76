import type { MemberRecord, QueryUpdate } from '@tserf/client';
import { bool, defineAgentCommand, printLine, printText, showValue } from '@tserf/command';
import { failureText, printFailure } from '@tserf/command/experimental';
import { byCodePoint } from '@tserf/core/internal';
import { streamUpdates } from './query-updates.js';

export const command = defineAgentCommand({
  usage: 'reachability [options]',
  description:
    'Sends a query to the cluster and compares the acknowledgements with the list of live members. This finds members that are listed as alive but cannot be reached, and duplicate node names. Exits with 0 if all live members, and no others, respond.',
  flags: {
    verbose: bool('Show each acknowledgement and timing details.', false),
    early: bool(
      'Exit as soon as every live member has responded, instead of after the timeout.',
      false,
    ),
  },
  examples: [['tserf reachability -verbose', 'Show which members respond, and how fast.']],
  failure: 'Error sending query',
  async run(context, client) {
    const { flags, io } = context;
    const print = (line: string) => printText(context, line);

    let members: readonly MemberRecord[];
    try {
      members = await client.members();
    } catch (error) {
      return printFailure(context, 'Error getting members', failureText(error));
    }
    const live = new Set(
      members.filter(({ status }) => status === 'alive').map(({ name }) => name),
    );
    print(`Total members: ${members.length}, live members: ${live.size}`);

    const startMs = performance.now();
    const ask = () => client.query('_serf_ping', undefined, { requestAck: true });
    /** In order of arrival, with duplicates. */
    const acks: string[] = [];
    const duplicates: string[] = [];
    const seen = new Set<string>();
    const missing = new Set(live);
    let lastMs = startMs;
    const onStart = () => print('Starting reachability test...');
    const onUpdate = ({ type, from }: QueryUpdate) => {
      if (type !== 'ack') return;
      if (flags.verbose) print(`\tAck from '${showValue(from)}'`);
      if (seen.has(from)) {
        print(`Duplicate response from '${showValue(from)}'`);
        duplicates.push(from);
      }
      acks.push(from);
      seen.add(from);
      missing.delete(from);
      lastMs = performance.now();
    };
    const isDone = () => flags.early && missing.size === 0;
    const end = await streamUpdates(ask, client, io, { onStart, onUpdate, isDone });
    if (end === 'interrupted') {
      printLine(io.stdout, 'Test interrupted');
      return 1;
    }
    if (flags.verbose) {
      const tookMs = performance.now() - startMs;
      print(
        `Query time: ${seconds(tookMs)} sec, time to last response: ${seconds(lastMs - startMs)} sec`,
      );
    }

    const unexpected = acks.filter((name) => !live.has(name));
    const reachable = acks.length === live.size && duplicates.length === 0;
    const findings = {
      members: members.length,
      live: live.size,
      acks,
      missing: [...missing].sort(byCodePoint),
      unexpected,
      duplicates,
      reachable,
    };
    return { text: verdictOf(findings), json: findings, exitCode: reachable ? 0 : 1 };
  },
});

function seconds(ms: number): string {
  return (ms / 1000).toFixed(2);
}

type Names = Record<'acks' | 'missing' | 'unexpected' | 'duplicates', readonly string[]>;

function verdictOf({ live, acks, missing, unexpected, duplicates }: Names & { live: number }) {
  const lines: string[] = [];
  if (duplicates.length > 0) {
    lines.push(
      'Duplicate responses means there is a misconfiguration. Verify that node names are unique.',
    );
  }
  if (acks.length === live) {
    lines.push('Successfully contacted all live nodes');
  } else if (acks.length > live) {
    lines.push(
      'Received more acks than live nodes! Acks from non-live nodes:',
      ...unexpected.map((name) => `\t${showValue(name)}`),
      'This could mean Serf is detecting false-failures due to a misconfiguration or network issue.',
      TIPS,
    );
  } else {
    lines.push(
      'Received less acks than live nodes! Missing acks from:',
      ...missing.map((name) => `\t${showValue(name)}`),
      'This could mean Serf gossip packets are being lost due to a misconfiguration or network issue.',
      TIPS,
    );
  }
  return lines.join('\n');
}

const TIPS = `
Troubleshooting tips:
* Ensure that the bind addr:port is accessible by all other nodes
* If an advertise address is set, ensure it routes to the bind address
* Check that no nodes are behind a NAT
* If nodes are behind firewalls or iptables, check that Serf traffic is permitted (UDP and TCP)
* Verify networking equipment is functional`;
