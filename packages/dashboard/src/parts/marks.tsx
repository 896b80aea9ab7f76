import type { ComponentChildren } from 'preact';
import { linkToNode } from '../browser/route.js';
import { type MarkName, marks } from '../model/marks.js';

/** The shape of a state. Screen readers skip it, so a word must stand beside it. */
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

interface Cell {
  readonly name: string;
  readonly mark: MarkName | 'dimmed';
  readonly text: string;
}

/** A square for each node. A click opens the node; for the keyboard, the lists have links. */
export function Cells({ cells, isTiny }: { cells: readonly Cell[]; isTiny: boolean }) {
  const open = ({ target }: Event) => {
    const name = target instanceof HTMLElement ? target.dataset['name'] : undefined;
    if (name !== undefined) location.hash = linkToNode(name);
  };
  return (
    <span class={isTiny ? 'cells tiny' : 'cells'} aria-hidden="true" onClick={open}>
      {cells.map(({ name, mark, text }) => (
        <i key={name} class={`cell ${mark}`} data-name={name} title={`${name}: ${text}`} />
      ))}
    </span>
  );
}
