import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { isDark } from '../browser/media.js';
import { inNextTask } from '../browser/next-task.js';
import { useWidth } from '../browser/width.js';
import { count, latency } from '../format/words.js';
import { type Member, members } from '../model/members.js';
import { roleKey, siteKey } from '../model/tags.js';
import { layOut, type Spot } from './layout.js';
import { Painter } from './painter.js';
import { position, type Spread } from './spread.js';

interface Props {
  readonly center: Member;
  /** If set, its targets are marked by whether they have acked, instead of by health. */
  readonly spread: Spread | undefined;
  readonly onPick: (member: Member) => void;
}

/** How close the pointer must be to a node to hit it. */
const hitRadiusPixels = 18;

/** Draws the nodes around a center, at distances that reflect their round-trip times. */
export function Radar({ center, spread, onPick }: Props) {
  const [box, width] = useWidth();
  const canvas = useRef<HTMLCanvasElement>(null);
  const [hovered, setHovered] = useState<Spot>();
  const height = useMemo(() => Math.min(width, Math.max(460, innerHeight - 220)), [width]);
  const layout = useMemo(() => {
    const present = members.value.filter(({ status }) => status !== 'left' && status !== 'none');
    return layOut(center, present, siteKey.value ?? roleKey.value, Math.max(1, height / 2 - 30));
  }, [center, members.value, height]);

  const shownMs = spread ? position.value * spread.totalMs : 0;
  const markOf = ({ member: { name, mark, status } }: Spot) => {
    if (status !== 'alive' || !spread?.targets.has(name)) return mark;
    return (spread.confirmedMs.get(name) ?? Infinity) <= shownMs ? 'confirmed' : 'hollow';
  };
  useEffect(() => {
    const context = width > 0 && canvas.current?.getContext('2d');
    // Paint in a separate task, because this effect may run as part of the next render, and
    // painting 1,000 nodes takes as long as rendering.
    if (context) inNextTask(() => new Painter(context, { width, height }).paint(layout, markOf));
  }, [layout, width, spread, shownMs, isDark.value, devicePixelRatio]);

  const spotAt = ({ offsetX, offsetY }: MouseEvent) => {
    const distance = ({ x, y }: Spot) =>
      Math.hypot(x + width / 2 - offsetX, y + height / 2 - offsetY);
    return layout.spots
      .filter((spot) => distance(spot) < hitRadiusPixels)
      .sort((a, b) => distance(a) - distance(b))[0];
  };
  const pick = (event: MouseEvent) => {
    const spot = spotAt(event);
    setHovered(undefined);
    if (spot) onPick(spot.member);
  };
  return (
    <div
      class="radar"
      ref={box}
      role="img"
      aria-label={`Map of ${count(layout.spots.length)} around ${center.name}. The table contains the same data.`}
    >
      <canvas
        ref={canvas}
        width={Math.round(width * devicePixelRatio)}
        height={Math.round(height * devicePixelRatio)}
        onPointerMove={(event) => setHovered(spotAt(event))}
        onPointerLeave={() => setHovered(undefined)}
        onClick={pick}
      />
      {hovered && <Tip spot={hovered} confirmedMs={spread?.confirmedMs.get(hovered.member.name)} />}
    </div>
  );
}

function Tip({
  spot: { member, ms, x, y },
  confirmedMs,
}: {
  spot: Spot;
  confirmedMs: number | undefined;
}) {
  const distance = ms === undefined ? 'the center' : `${latency(ms)} away`;
  return (
    <div
      class="tip"
      style={{ left: `clamp(80px, 50% + ${x}px, 100% - 80px)`, top: `calc(50% + ${y}px)` }}
    >
      <b>{member.name}</b> {member.status === 'alive' ? distance : member.condition}
      {confirmedMs !== undefined && <p>confirmed after {latency(confirmedMs)}</p>}
    </div>
  );
}
