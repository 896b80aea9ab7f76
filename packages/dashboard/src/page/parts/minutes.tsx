/** By the character of a minute: the color of its bar, and its height out of 6. */
const bars = {
  '-': { color: 'line', height: 2 },
  '1': { color: 'up-fill', height: 2 },
  '~': { color: 'problem-fill', height: 4 },
  '0': { color: 'failed-fill', height: 6 },
};

/** The results of one node. Its failures are not red, because other nodes may have been serving. */
export function NodeMinutes({ results }: { results: string }) {
  return <Minutes results={results.replaceAll('0', '~')} />;
}

/** A bar for each minute of the last hour. All bars of one color are one path, because tables have many of these. */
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
