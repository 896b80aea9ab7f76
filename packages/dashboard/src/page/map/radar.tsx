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
  /** Its targets show whether they have confirmed, instead of their health. */
  readonly spread: Spread | undefined;
  readonly onPick: (member: Member) => void;
}

/** How far from a node the pointer may be. */
const reachPixels = 18;

/** The nodes around a center, each as far from it as a round trip takes. */
export function Radar({ center, spread, onPick }: Props) {
  const [box, width] = useWidth();
  const canvas = useRef<HTMLCanvasElement>(null);
  const [pointed, setPointed] = useState<Spot>();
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
    // The next rendering may run this effect, and painting 1,000 nodes takes as long as that.
    if (context) inNextTask(() => new Painter(context, { width, height }).paint(layout, markOf));
  }, [layout, width, spread, shownMs, isDark.value, devicePixelRatio]);

  const spotAt = ({ offsetX, offsetY }: MouseEvent) => {
    const distance = ({ x, y }: Spot) =>
      Math.hypot(x + width / 2 - offsetX, y + height / 2 - offsetY);
    return layout.spots
      .filter((spot) => distance(spot) < reachPixels)
      .sort((a, b) => distance(a) - distance(b))[0];
  };
  const pick = (event: MouseEvent) => {
    const spot = spotAt(event);
    setPointed(undefined);
    if (spot) onPick(spot.member);
  };
  return (
    <div
      class="radar"
      ref={box}
      role="img"
      aria-label={`Map of ${count(layout.spots.length)} around ${center.name}. The table has the same figures.`}
    >
      <canvas
        ref={canvas}
        width={Math.round(width * devicePixelRatio)}
        height={Math.round(height * devicePixelRatio)}
        onPointerMove={(event) => setPointed(spotAt(event))}
        onPointerLeave={() => setPointed(undefined)}
        onClick={pick}
      />
      {pointed && <Tip spot={pointed} confirmedMs={spread?.confirmedMs.get(pointed.member.name)} />}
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
