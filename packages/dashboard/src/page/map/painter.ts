import { type MarkName, marks, urgentFirst } from '../model/marks.js';
import { type Layout, polar, type Spot } from './layout.js';

interface Box {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

/** Above this many nodes, marks are smaller and only the center and failed nodes are labeled. */
const crowdedAbove = 120;

/** Draws one frame of the map. Boxes and labels are positioned by their center. */
export class Painter {
  readonly #context: CanvasRenderingContext2D;
  readonly #style: CSSStyleDeclaration;
  readonly #size: { readonly width: number; readonly height: number };
  /** The areas that labels must not overlap. */
  readonly #taken: Box[] = [];

  constructor(context: CanvasRenderingContext2D, size: { width: number; height: number }) {
    this.#context = context;
    this.#size = size;
    this.#style = getComputedStyle(context.canvas);
    context.reset();
    context.scale(devicePixelRatio, devicePixelRatio);
    context.translate(size.width / 2, size.height / 2);
    context.textAlign = 'center';
    context.textBaseline = 'middle';
  }

  paint(layout: Layout, markOf: (spot: Spot) => MarkName): void {
    const isCrowded = layout.spots.length > crowdedAbove;
    const markPixels = (this.#size.width < 500 ? 10 : 13) - (isCrowded ? 5 : 0);
    this.#grid(layout);
    const groups = [...Map.groupBy(layout.spots, markOf)].map(([mark, spots]) => ({ mark, spots }));
    for (const { mark, spots } of groups.sort(urgentFirst).reverse()) {
      this.#marks(
        mark,
        spots,
        isCrowded && (mark === 'failed' || mark === 'outage') ? 1.6 * markPixels : markPixels,
      );
    }
    const [center, ...others] = layout.spots;
    const named = others
      .filter(({ member }) => !isCrowded || member.status === 'failed')
      .sort((a, b) => urgentFirst(a.member, b.member))
      .slice(0, crowdedAbove);
    for (const { x, y } of named) this.#taken.push({ x, y, width: markPixels, height: markPixels });
    if (center) this.#name(center, 'ink');
    for (const spot of named)
      this.#name(spot, spot.member.status === 'failed' ? 'problem' : 'quiet');
  }

  #grid({ rings, sectors, radius }: Layout): void {
    const context = this.#context;
    for (const ring of rings) {
      context.moveTo(ring.radius, 0);
      context.arc(0, 0, ring.radius, 0, 2 * Math.PI);
    }
    for (const { start } of sectors.length > 1 ? sectors : []) {
      const { x, y } = polar(radius, start);
      context.moveTo(0.14 * x, 0.14 * y);
      context.lineTo(x, y);
    }
    context.strokeStyle = this.#color('line');
    context.stroke();

    context.font = `600 12px ${this.#style.fontFamily}`;
    for (const { name, middle } of sectors) {
      const { x, y } = polar(radius + 16, middle);
      const { width } = context.measureText(name);
      const edge = (this.#size.width - width) / 2 - 3;
      const outside = x + (Math.sin(middle) * width) / 2;
      this.#write(name, 'ink', [{ x: Math.max(-edge, Math.min(edge, outside)), y }]);
    }
    context.font = `11px ${this.#style.fontFamily}`;
    for (const ring of rings) {
      context.clearRect(-20, -ring.radius - 7, 40, 14);
      this.#write(`${ring.ms} ms`, 'quiet', [{ x: 0, y: -ring.radius }]);
    }
  }

  /**
   * Draws the shape once and copies it, which is several times faster than filling a path for each
   * node.
   */
  #marks(mark: MarkName, spots: readonly Spot[], pixels: number): void {
    const side = Math.ceil(pixels * devicePixelRatio);
    const stamp = new OffscreenCanvas(side, side).getContext('2d');
    if (!stamp) return;
    stamp.scale(side / 12, side / 12);
    stamp.fillStyle = this.#color(marks[mark].color);
    stamp.fill(new Path2D(marks[mark].path), 'evenodd');
    const image = stamp.canvas.transferToImageBitmap();
    for (const { x, y } of spots) {
      this.#context.drawImage(
        image,
        Math.round(x - pixels / 2),
        Math.round(y - pixels / 2),
        pixels,
        pixels,
      );
    }
    image.close();
  }

  #name({ member: { name }, x, y }: Spot, color: string): void {
    const outward = (x < 0 ? -1 : 1) * (this.#context.measureText(name).width / 2 + 10);
    this.#write(name, color, [
      { x: x + outward, y },
      { x: x + outward, y: y + Math.sign(y) * 7 },
      { x: x - outward, y },
      { x: x - outward, y: y - Math.sign(y) * 7 },
      { x, y: y + 15 },
      { x, y: y - 15 },
    ]);
  }

  /** Draws the text at the first free position, or omits it if there is none. */
  #write(text: string, color: string, places: readonly { x: number; y: number }[]): void {
    const width = this.#context.measureText(text).width + 4;
    const box = places
      .map((place) => ({ ...place, width, height: 14 }))
      .find((each) => this.#isFree(each));
    if (!box) return;
    this.#taken.push(box);
    this.#context.fillStyle = this.#color(color);
    this.#context.fillText(text, box.x, box.y);
  }

  #isFree({ x, y, width, height }: Box): boolean {
    const overlaps = (other: Box) =>
      2 * Math.abs(x - other.x) < width + other.width &&
      2 * Math.abs(y - other.y) < height + other.height;
    const isInside =
      2 * Math.abs(x) + width <= this.#size.width && 2 * Math.abs(y) + height <= this.#size.height;
    return isInside && !this.#taken.some(overlaps);
  }

  #color(name: string): string {
    return this.#style.getPropertyValue(`--${name}`);
  }
}
