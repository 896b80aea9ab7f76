import { type ReadonlySignal, signal } from '@preact/signals';

// These breakpoints must match the style sheets.
export const isPhone = media('(width <= 640px)');
export const hasTwoColumns = media('(width > 1100px)');
export const isDark = media('(prefers-color-scheme: dark)');
export const prefersReducedMotion = media('(prefers-reduced-motion: reduce)');

function media(query: string): ReadonlySignal<boolean> {
  const list = matchMedia(query);
  const matches = signal(list.matches);
  list.addEventListener('change', () => {
    matches.value = list.matches;
  });
  return matches;
}
