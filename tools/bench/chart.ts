import { type Figure, ratioOf, short, summaryOf } from './figures.ts';

const width = 860;
const rowHeight = 30;
const top = 62;
const chart = { left: 400, right: 700 };
const colors = { text: '#d7dae0', dim: '#7f8696', better: '#98c379', worse: '#e5c07b' };

/**
 * Renders the ratios as an SVG chart with a logarithmic scale, using a dot for the median and a
 * line for the range.
 */
export function chartOf(figures: readonly Figure[], caption: string): string {
  const ratios = figures.map(ratioOf);
  const lowest = Math.min(0.1, ...ratios.map((ratio) => ratio.lowest));
  const highest = Math.max(10, ...ratios.map((ratio) => ratio.highest));
  const span = Math.log(highest / lowest);
  const x = (ratio: number) =>
    (chart.left + (Math.log(ratio / lowest) / span) * (chart.right - chart.left)).toFixed(1);
  const height = top + figures.length * rowHeight + 16;

  const ticks = [0.001, 0.01, 0.1, 1, 10, 100, 1_000]
    .filter((tick) => tick >= lowest && tick <= highest)
    .map(
      (tick) =>
        `<line x1="${x(tick)}" x2="${x(tick)}" y1="${top - 8}" y2="${height - 12}" stroke="${colors.dim}" ${tick === 1 ? '' : 'stroke-dasharray="2 4"'}/>${text(x(tick), top - 16, tick === 1 ? 'equal' : `${tick} ×`, colors.dim, 'middle')}`,
    );
  const rows = figures.map((figure, index) => {
    const y = top + index * rowHeight + 14;
    const ratio = ratios[index] as (typeof ratios)[number];
    const isHigherBetter = figure.what.endsWith('delivered');
    const color = isHigherBetter === ratio.median > 1 ? colors.better : colors.worse;
    const values = `${short(summaryOf(figure.base).median)} → ${short(summaryOf(figure.tserf).median)} ${figure.unit}`;
    return [
      text(16, y + 4, figure.what, colors.text),
      `<line x1="${x(ratio.lowest)}" x2="${x(ratio.highest)}" y1="${y}" y2="${y}" stroke="${color}" stroke-width="3" opacity="0.5"/>`,
      `<circle cx="${x(ratio.median)}" cy="${y}" r="5" fill="${color}"/>`,
      text(chart.right + 16, y + 4, values, colors.dim),
    ].join('');
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" role="img" aria-label="${escapeXml(caption)}">
<rect width="${width}" height="${height}" rx="8" fill="#1b1f27"/>
<g font-family="system-ui, sans-serif" font-size="13">
${text(16, 24, caption, colors.text)}
${[...ticks, ...rows].join('\n')}
</g>
</svg>
`;
}

function text(x: number | string, y: number, content: string, fill: string, anchor = 'start') {
  return `<text x="${x}" y="${y}" fill="${fill}" text-anchor="${anchor}">${escapeXml(content)}</text>`;
}

function escapeXml(content: string): string {
  return content.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('"', '&quot;');
}
