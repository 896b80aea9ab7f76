import type { ComponentChildren } from 'preact';

import { type MarkName, marks } from '../model/marks.js';

/** The icon for a state. It is hidden from screen readers, so it needs a text label next to it. */
export function Mark({ name }: { name: MarkName }) {
  const { path, color } = marks[name];
  return (
    <svg class="mark" viewBox="0 0 12 12" aria-hidden="true">
      <path d={path} fill={`var(--${color})`} fill-rule="evenodd" />
    </svg>
  );
}

export function Marked({ mark, children }: { mark: MarkName; children: ComponentChildren }) {
  return (
    <span class="marked">
      <Mark name={mark} />
      <span>{children}</span>
    </span>
  );
}
