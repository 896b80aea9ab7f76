/** The color and height (out of 6) of a minute's bar, keyed by its result character. */
const bars = {
  '-': { color: 'line', height: 2 },
  '1': { color: 'up-fill', height: 2 },
  '~': { color: 'problem-fill', height: 4 },
  '0': { color: 'failed-fill', height: 6 },
};

/** Shows one node's results. Its failures aren't red, because other nodes may have kept serving. */
export function NodeMinutes({ results }: { results: string }) {
  return <Minutes results={results.replaceAll('0', '~')} />;
}

/**
 * Draws a bar for each minute of the last hour. Bars of the same color share one path, because a
 * table contains many of these charts.
 */
export function Minutes({ results }: { results: string }) {
  const minutes = [...results];
  const failed = minutes.filter((result) => result === '0' || result === '~').length;
  const checked = minutes.filter((result) => result !== '-').length;
  return (
    <svg
      class="minutes"
      viewBox={`0 0 ${3 * minutes.length - 1} 6`}
      preserveAspectRatio="none"
      role="img"
      aria-label={`A check failed in ${failed} of ${checked} minutes`}
    >
      {Object.entries(bars).map(([result, { color, height }]) => (
        <path
          key={result}
          fill={`var(--${color})`}
          d={minutes
            .map((each, minute) => (each === result ? `M${3 * minute} 6h2v-${height}h-2z` : ''))
            .join('')}
        />
      ))}
    </svg>
  );
}
