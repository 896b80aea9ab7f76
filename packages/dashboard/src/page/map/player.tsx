import { useEffect, useMemo } from 'preact/hooks';
import { prefersReducedMotion } from '../browser/media.js';
import { count, figure, latency } from '../format/words.js';
import { Marked } from '../parts/marks.js';
import { Ago } from '../parts/text.js';
import { play, playbackMs, position, type Spread, seek } from './spread.js';

/** Replays each new spread once, with a chart of the acks and a time slider. */
export function Player({ spread }: { spread: Spread }) {
  const { run, title, timesMs, totalMs, isComplete } = spread;
  useEffect(() => {
    if (isComplete) play();
    return () => seek(1);
  }, [run.id, isComplete]);
  const curve = useMemo(() => {
    const steps = timesMs.map(
      (ms, index) => `H${ms / (totalMs || 1)}V${1 - (index + 1) / spread.targets.size}`,
    );
    return `M0 1${steps.join('')}V1z`;
  }, [spread]);
  const progress = progressText(spread);
  return (
    <section class="section player">
      <p class="large">{progress}</p>
      <p class="quiet">
        {title} from {run.from},<Ago at={run.at} />
        {slownessText(spread)}
      </p>
      <svg viewBox="0 0 1 1" preserveAspectRatio="none" aria-hidden="true">
        <path d={curve} />
        <line x1={position.value} x2={position.value} y2="1" />
      </svg>
      <input
        type="range"
        max="1"
        step="0.005"
        value={position.value}
        aria-label="Time since the message was sent"
        aria-valuetext={progress}
        onInput={({ currentTarget }) => seek(currentTarget.valueAsNumber)}
      />
      <p class="legend">
        <Marked mark="confirmed">has confirmed</Marked>
        <Marked mark="hollow">not yet</Marked>
        <Marked mark="failed">failed</Marked>
      </p>
    </section>
  );
}

/** Describes the current playback position, such as `12 of 23 nodes after 9.1 ms`. */
export function progressText({ timesMs, totalMs, targets }: Spread): string {
  const shownMs = position.value * totalMs;
  const reached = timesMs.findLastIndex((ms) => ms <= shownMs) + 1;
  return `${figure(reached)} of ${count(targets.size)} after ${latency(shownMs)}`;
}

export function slownessText({ totalMs }: Spread): string {
  const factor = totalMs > 0 ? Number((playbackMs(totalMs) / totalMs).toPrecision(2)) : 1;
  return factor > 1 && !prefersReducedMotion.value ? `, shown ${figure(factor)} times slower` : '';
}
