import { linkTo } from '../browser/route.js';
import { openDialog } from '../parts/dialog.js';
import { tabs } from './tabs.js';

const help = (
  <ul class="stack">
    <li>
      <kbd>1</kbd> to <kbd>{tabs.length}</kbd> switch views
    </li>
    <li>
      <kbd>/</kbd> focuses the filter, <kbd>Esc</kbd> clears it
    </li>
    <li>
      <kbd>↑</kbd> <kbd>↓</kbd> move through the list, <kbd>Enter</kbd> opens a row
    </li>
  </ul>
);

export function handleKey(event: KeyboardEvent): void {
  const { key, target, ctrlKey, metaKey, altKey } = event;
  if (ctrlKey || metaKey || altKey || !(target instanceof HTMLElement)) return;
  if (target.closest('dialog')) return;
  const action =
    moveInList(key, target) ?? (target.matches('input, select') ? undefined : shortcut(key));
  if (!action) return;
  event.preventDefault();
  action();
}

/** The arrow keys move the focus between the filter and elements with `data-row`. */
function moveInList(key: string, target: HTMLElement) {
  const isDown = key === 'ArrowDown' || (key === 'Enter' && target.matches('[type=search]'));
  if (!isDown && key !== 'ArrowUp') return undefined;
  const stops = [...document.querySelectorAll<HTMLElement>('[type=search], [data-row]')];
  const index = stops.indexOf(target);
  return index < 0 ? undefined : () => stops[index + (isDown ? 1 : -1)]?.focus();
}

function shortcut(key: string) {
  if (key === '?') return () => openDialog({ title: 'Keyboard shortcuts', text: help });
  if (key === '/') return () => document.querySelector('input')?.focus();
  const tab = tabs[Number(key) - 1];
  return tab && (() => location.assign(linkTo(tab.id)));
}
