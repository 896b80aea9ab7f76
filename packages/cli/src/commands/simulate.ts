import {
  choice,
  defineCommand,
  duration,
  formatFlag,
  integer,
  printLine,
  text,
} from '@tserf/command';
import { forecastJson, forecastText, phaseNames } from '../simulate/forecast-text.js';

export const command = defineCommand({
  usage: 'simulate [options]',
  description: [
    'Simulates a cluster, and shows how fast its nodes learn of new nodes, events and failures, and how much traffic they send. The nodes run the real agent code, in virtual time and on a simulated network.',
    'The cluster is idle for ten seconds. Then some nodes join, events are sent, and some nodes lose power. A crashed process that the others watch is noticed sooner.',
  ],
  flags: {
    nodes: integer('N', 'Number of nodes. Thousands take minutes, and gigabytes of memory.', 100),
    loss: text('PERCENT', 'Percentage of packets lost.', '0%'),
    latency: duration('TIME', 'One-way network latency. Default: 0.5ms.', 0.5),
    events: integer('N', 'Number of events, sent one per second.', 10),
    join: integer('N', 'Number of nodes that join later, all at the same time.', 1),
    kill: integer('N', 'Number of nodes that lose power at the same time.', 1),
    profile: choice('PROFILE', 'Timing profile: "lan", "wan" or "local".', ['lan', 'wan', 'local']),
    seed: integer('N', 'Random seed. The same seed gives the same result.', 1),
    ...formatFlag,
  },
  examples: [
    ['tserf simulate -nodes=500 -kill=20', 'See how fast 500 nodes detect that 20 have crashed.'],
    ['tserf simulate -profile=wan -latency=40ms -loss=2%', 'Simulate nodes in several regions.'],
  ],
  check({ flags: { nodes, loss, latency, events, join, kill } }) {
    if (nodes < 2) return `-nodes=${nodes} is too small (at least 2)`;
    if (parsePercentage(loss) === undefined) return `invalid -loss="${loss}" (example: 5%)`;
    if (latency < 0) return '-latency must not be negative';
    if (events < 0) return '-events must not be negative';
    if (join < 0 || join >= nodes) return `-join=${join} must be from 0 to ${nodes - 1}`;
    if (kill < 0 || kill >= nodes) return `-kill=${kill} must be from 0 to ${nodes - 1}`;
    return undefined;
  },
  async run({ flags, io }) {
    const { nodes, latency: latencyMs, events, join, kill, seed, profile } = flags;
    const loss = parsePercentage(flags.loss) ?? 0;
    const { ForecastMemoryError, runForecast } = await import('@tserf/simulator');
    const plan = { nodes, join, profile, loss, latencyMs, events, kill, seed };
    try {
      const forecast = await runForecast(plan, (phase) => {
        if (io.stderr.isTTY) printLine(io.stderr, `Simulating ${phaseNames[phase]} …`);
      });
      return { text: forecastText(plan, forecast), json: forecastJson(plan, forecast) };
    } catch (error) {
      if (!(error instanceof ForecastMemoryError)) throw error;
      printLine(io.stderr, `Error: ${error.message}`);
      return 1;
    }
  },
});

/**
 * Converts a percentage to a fraction. Returns `undefined` unless it is at least 0 and below 100.
 */
function parsePercentage(percentage: string): number | undefined {
  const percent = /^\d+(\.\d+)?%?$/.test(percentage) ? Number.parseFloat(percentage) : Number.NaN;
  return percent < 100 ? percent / 100 : undefined;
}
