import { closeSync, openSync, writeSync } from 'node:fs';
import type { Io } from '@tserf/command';
import {
  bool,
  duration,
  formatJson,
  formatJsonLine,
  formatTable,
  integer,
  printLine,
  showValue,
  text,
  toJson,
} from '@tserf/command';
import { after, OperationError } from '@tserf/core/internal';
import type { GossipNote, HeardPacket } from '../index.js';
import { defineEngineCommand } from './common/engine.js';
import { readKeyFile } from './common/making.js';

export const command = defineEngineCommand({
  usage: 'docker listen [options] [container ...]',
  description: [
    'Shows the packets of containers live, and what the gossip in them says: pings, acks, suspicions, events, queries. Exits after -count packets, after -timeout, with Ctrl-C, or when the containers have stopped.',
    'A single container is heard at the interface of this machine that leads to it, several at the bridge of their network. Nothing runs in the containers. Needs root, tcpdump, and the engine on this machine.',
    'Encrypted gossip is readable if "tserf docker cluster up" has created the cluster, or with -key-file.',
  ],
  flags: {
    network: text(
      'NAME',
      'Listen to a whole network, or choose one if the containers are in several.',
    ),
    between: bool('Show only packets from one of the containers to another.', false),
    filter: text('EXPRESSION', "Which packets to show, in tcpdump's language.", 'port 7946'),
    count: integer('N', 'Exit after this number of packets.'),
    timeout: duration(
      'DURATION',
      'Exit after this time; 0 continues until Ctrl-C. Default: 30s.',
      30_000,
    ),
    stats: bool(
      'Show no packets, but at the end how many messages of each type there were.',
      false,
    ),
    w: text(
      'FILE',
      'Also write the packets to this file, for Wireshark or tcpdump. "-" is standard output; the text then goes to standard error.',
    ),
    'key-file': text(
      'FILE',
      'A file with the encryption key: from "tserf keygen", a keyring, or a JSON configuration.',
    ),
  },
  examples: [
    ['tserf docker listen lab-001', 'See the gossip of a node.'],
    ['tserf docker listen lab-001 lab-002 -between', 'See what two nodes tell each other.'],
    ['tserf docker listen -network=tserf-lab -stats', 'Count the messages of a cluster.'],
    ['tserf docker listen lab-001 -w=- | wireshark -k -i -', 'Look closer.'],
  ],
  check({ args, flags: { network, between, count = 1 } }) {
    if (args.length === 0 && network === undefined) return 'Expected a container, or -network.';
    if (between && args.length < 2) return '-between needs two containers.';
    return count < 1 ? '-count is at least 1.' : undefined;
  },
  async run(context, session) {
    const { args, flags, io } = context;
    const { network, filter } = flags;
    const { tools, engine, signal } = session;
    const keys = await readKeyFile(session, flags['key-file']);
    const stdout = flags.w === '-' ? io.stderr : io.stdout;
    const isJson = flags.format === 'json';
    const end = new AbortController();
    const capture = await tools.listen(
      engine,
      { containers: args, isBetween: flags.between, network },
      { filter, keys, signal: AbortSignal.any([signal, end.signal]) },
    );
    const timer = after(flags.timeout || Number.POSITIVE_INFINITY, () => end.abort());
    const counts = new Map<string, number>();
    let packets = 0;
    let file: Output | undefined;
    try {
      file = flags.w === undefined ? undefined : openOutput(io, flags.w);
      file?.write(tools.captureHead());
      printLine(io.stderr, `Listening at ${capture.interfaceName} (${capture.network}) …`);
      for await (const packet of capture.packets) {
        file?.write(packet.record);
        for (const type of typesOf(packet)) counts.set(type, (counts.get(type) ?? 0) + 1);
        if (!flags.stats)
          printLine(stdout, isJson ? packetJson(packet) : packetText(packet, tools.gossipText));
        if (++packets === flags.count) break;
      }
    } finally {
      end.abort();
      timer.cancel();
      file?.close();
    }
    if (flags.stats) printLine(stdout, isJson ? formatJson(counts) : countTable(counts));
    if (counts.has('unreadable'))
      printLine(io.stderr, 'Some gossip is unreadable. If it is encrypted, use -key-file.');
    return 0;
  },
});

/** Takes the captured packets. */
interface Output {
  write(bytes: Uint8Array): unknown;
  close(): void;
}

function openOutput({ stdout }: Io, path: string): Output {
  if (path === '-') return { write: (bytes) => stdout.write(bytes), close() {} };
  try {
    const file = openSync(path, 'w');
    return { write: (bytes) => writeSync(file, bytes), close: () => closeSync(file) };
  } catch (error) {
    throw new OperationError('INVALID', `cannot write the packets: ${(error as Error).message}`);
  }
}

function packetText(
  { time, protocol, from, to, payload, gossip }: HeardPacket,
  gossipText: (note: GossipNote) => string,
): string {
  const clock = time.toISOString().slice(11, 23);
  const notes = gossip.map((note) => showValue(gossipText(note)));
  const content = notes.length > 0 ? notes.join('; ') : `${payload.length} bytes`;
  return `${clock} ${protocol} ${from} > ${to}  ${content}`;
}

function packetJson({ time, protocol, from, to, payload, gossip }: HeardPacket): string {
  return formatJsonLine(toJson({ time, protocol, from, to, bytes: payload.length, gossip }));
}

/** The types of the messages in a packet, or the protocol if it is no gossip. */
function typesOf({ protocol, gossip }: HeardPacket): readonly string[] {
  return gossip.length > 0 ? gossip.map(({ type }) => type) : [protocol];
}

/** The most frequent types come first. */
function countTable(counts: ReadonlyMap<string, number>): string {
  const rows = [...counts].sort(([, a], [, b]) => b - a);
  return formatTable(['MESSAGE', 'COUNT'], rows);
}
