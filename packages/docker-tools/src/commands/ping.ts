import { integer, toJson } from '@tserf/command';
import { pingContainer } from '../network/ping.js';
import { defineEngineCommand } from './common/engine.js';

export const command = defineEngineCommand({
  usage: 'docker ping [options] from to',
  description:
    'Sends pings from one container to another, and exits with 1 if there is no reply. Uses "ping" from the first container\'s image.',
  flags: { count: integer('N', 'Number of pings to send, one per second.', 3) },
  examples: [
    ['tserf docker ping lab-001 lab-002', 'Check whether two nodes can reach each other.'],
  ],
  check: ({ flags }) => (flags.count < 1 ? '-count must be at least 1.' : undefined),
  async run({ args: [from = '', to = ''], flags }, { engine, signal }) {
    const result = await pingContainer(engine, from, to, { count: flags.count, signal });
    const { address, sent, received, averageMs, reason } = result;
    const time = averageMs === undefined ? '' : `, ${averageMs.toFixed(2)} ms on average`;
    const text = `${from} > ${to} (${address}): ${received} of ${sent} pings answered${time}`;
    const json = toJson({ from, to, address, sent, received, averageMs, reason });
    if (received > 0) return { text, json };
    return { text, json, note: reason && `Reason: ${reason}.`, exitCode: 1 };
  },
});
