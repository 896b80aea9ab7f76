import { type JsonValue, toJson } from '@tserf/command';
import { alignColumns, showCount, showDuration } from '@tserf/command/experimental';
import type { Forecast, Phase, Plan, Spread, Traffic } from '@tserf/simulator';

export const phaseNames: Readonly<Record<Phase, string>> = {
  idle: 'idle nodes',
  joining: 'joins',
  events: 'one event per second',
  failures: 'failures',
};

const blocks = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/** Formats a forecast as human-readable tables and sparklines. */
export function forecastText(plan: Plan, forecast: Forecast): string {
  const { falseFailures, traffic, clusterMs } = forecast;
  const spreads = (
    [
      ['a new node', forecast.joins],
      ['an event', forecast.events],
      ['a killed node', forecast.failures],
    ] as const
  ).filter(([, { expected }]) => expected > 0);
  return [
    title(plan),
    alignColumns([
      ['Time to reach', 'half', '99 %', 'all', 'missed'],
      ...spreads.map(([name, spread]) => [name, ...timesOf(spread), missedBy(spread)]),
    ]),
    `Share of nodes reached over time\n${alignColumns(
      spreads.map(([name, spread]) => [name, `${curveOf(spread)} ${lastTime(spread)}`]),
    )}`,
    alignColumns([
      ['Sent by each node, per second', 'packets', 'kB in packets', 'kB of member lists'],
      ...(Object.keys(phaseNames) as Phase[]).flatMap((phase) => {
        const sent = traffic[phase];
        return sent === undefined ? [] : [[phaseNames[phase], ...ratesOf(sent)]];
      }),
    ]),
    `Live nodes were reported as failed ${showCount(falseFailures)} times in ${showDuration(clusterMs)}.`,
  ].join('\n\n');
}

/** Formats a forecast as JSON. Times are in milliseconds. */
export function forecastJson(plan: Plan, forecast: Forecast): JsonValue {
  const { nodes, profile, loss, latencyMs, join: joined, kill: killed, seed } = plan;
  const { joins, events, failures, falseFailures, clusterMs: simulatedMs } = forecast;
  const traffic = Object.entries(forecast.traffic).map(
    ([phase, { streamBytesPerSecond: stateExchangeBytesPerSecond, ...sent }]) =>
      [phase, { ...sent, stateExchangeBytesPerSecond }] as const,
  );
  return toJson({
    nodes,
    profile,
    loss,
    latencyMs,
    joined,
    killed,
    seed,
    joins: spreadOf(joins),
    events: spreadOf(events),
    failures: spreadOf(failures),
    falseFailures,
    traffic: new Map(traffic),
    simulatedMs,
  });
}

function spreadOf({ expected, missed, p50Ms, p99Ms, allMs, curve }: Spread) {
  return { expected, missed, p50Ms, p99Ms, allMs, curve };
}

function title({ nodes, profile, loss, latencyMs, join, kill, seed }: Plan): string {
  const network = `${showDuration(latencyMs)} latency, ${Number((100 * loss).toFixed(2))} % loss`;
  return `${showCount(nodes)} nodes, profile ${profile}, ${network}, ${showCount(join)} joining, ${showCount(kill)} killed, seed ${seed}`;
}

function timesOf({ p50Ms, p99Ms, allMs }: Spread): string[] {
  return [p50Ms, p99Ms, allMs].map((ms) => (ms === undefined ? '-' : showDuration(ms)));
}

/** Formats the percentage of nodes that were never reached. */
function missedBy({ missed, expected }: Spread): string {
  return `${Number(((100 * missed) / expected).toPrecision(2))} %`;
}

function ratesOf(sent: Traffic): string[] {
  const { packetsPerSecond, packetBytesPerSecond, streamBytesPerSecond } = sent;
  const rates = [packetsPerSecond, packetBytesPerSecond / 1_000, streamBytesPerSecond / 1_000];
  return rates.map((rate) => rate.toFixed(1));
}

function curveOf({ curve }: Spread): string {
  return curve.shares.map((share) => blocks[Math.min(7, Math.floor(share * 8))]).join('');
}

function lastTime({ curve }: Spread): string {
  return showDuration(curve.stepMs * curve.shares.length);
}
