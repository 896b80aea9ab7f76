import { useLayoutEffect, useRef, useState } from 'preact/hooks';

/** A reference for an element, and its width in pixels: 0 until it has been laid out. */
export function useWidth() {
  const element = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(() =>
      // Content that changes the height during the observer's call would be reported as a loop.
      requestAnimationFrame(() => setWidth(element.current?.clientWidth ?? 0)),
    );
    if (element.current) observer.observe(element.current);
    return () => observer.disconnect();
  }, []);
  return [element, width] as const;
}
