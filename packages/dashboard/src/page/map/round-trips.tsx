import { figure, latency } from '../format/words.js';
import { distancesFrom, liveMembers, type Member } from '../model/members.js';
import { siteKey, tagOf } from '../model/tags.js';
import { Section } from '../parts/text.js';
import { logScale } from './scale.js';

/** Shows a histogram of the round-trip times from a node, and their range per site. */
export function RoundTrips({ from }: { from: Member }) {
  const others = distancesFrom(from, liveMembers.value).sort((a, b) => a.ms - b.ms);
  if (others.length === 0) return null;
  const sites = Map.groupBy(others, ({ member }) => tagOf(member, siteKey.value) ?? '–');
  return (
    <Section title="Round-trip times by site">
      <Histogram timesMs={others.map(({ ms }) => ms)} />
      <table class="table">
        <thead>
          <tr>
            <th>Site</th>
            <th class="number">Nodes</th>
            <th class="number">Nearest</th>
            <th class="number">Farthest</th>
          </tr>
        </thead>
        <tbody>
          {[...sites].map(([site, atSite]) => (
            <tr key={site}>
              <td>{site}</td>
              <td class="number">{figure(atSite.length)}</td>
              <td class="number">{latency(atSite[0]?.ms)}</td>
              <td class="number">{latency(atSite.at(-1)?.ms)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Section>
  );
}

function Histogram({ timesMs }: { timesMs: readonly number[] }) {
  const { ticks, place } = logScale(timesMs);
  const xOf = (ms: number) => `${6 + 2 * Math.round(44 * place(ms))}%`;
  const bars = [...Map.groupBy(timesMs, xOf)];
  const pixelsPerNode = 52 / Math.max(6, ...bars.map(([, same]) => same.length));
  return (
    <svg class="histogram" aria-hidden="true">
      {ticks.map((ms) => (
        <g key={ms}>
          <line x1={xOf(ms)} x2={xOf(ms)} y2="58" />
          <text x={xOf(ms)} y="73">
            {ms} ms
          </text>
        </g>
      ))}
      {bars.map(([x, same]) => (
        <line key={x} class="bar" x1={x} x2={x} y1="58" y2={57 - same.length * pixelsPerNode} />
      ))}
    </svg>
  );
}
