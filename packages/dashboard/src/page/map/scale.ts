const roundValuesMs = [0.01, 0.1, 1, 10, 100, 1_000].flatMap((power) => [
  power,
  2 * power,
  5 * power,
]);

/**
 * Creates a logarithmic scale for round-trip times, with tick values and a function that maps a
 * time to the range 0 to 1.
 */
export function logScale(timesMs: readonly number[]) {
  const longest = Math.max(0.1, ...timesMs);
  const high = roundValuesMs.find((ms) => ms >= longest && ms < 1.6 * longest) ?? 1.1 * longest;
  const shortest = Math.min(high / 8, ...timesMs);
  const low = roundValuesMs.findLast((ms) => ms <= shortest) ?? 0.01;
  const ticks = roundValuesMs.filter((ms) => ms >= low && ms <= high);
  return {
    ticks: ticks.length > 6 ? ticks.filter((ms) => String(ms).includes('1')) : ticks,
    place: (ms: number) => Math.log(Math.max(ms, low) / low) / Math.log(high / low),
  };
}
