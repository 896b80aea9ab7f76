import { useLayoutEffect, useRef, useState } from 'preact/hooks';

/**
 * Returns an element ref and the element's width in pixels, which is 0 until it has been laid out.
 */
export function useWidth() {
  const element = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(() =>
      // Defer the update, because changing the element's height inside the callback would trigger a
      // ResizeObserver loop error.
      requestAnimationFrame(() => setWidth(element.current?.clientWidth ?? 0)),
    );
    if (element.current) observer.observe(element.current);
    return () => observer.disconnect();
  }, []);
  return [element, width] as const;
}
