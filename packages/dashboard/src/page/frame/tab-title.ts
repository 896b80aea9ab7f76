import { effect } from '@preact/signals';
import type { Headline } from '../../api/schemas.js';
import { connection, headline } from '../agent/state.js';
import { viewTitle } from './tabs.js';

const icons = {
  critical: 'icon-critical.svg',
  warning: 'icon-warning.svg',
  notice: 'icon.svg',
  ok: 'icon.svg',
};

/** Shows the headline in the browser tab's title and icon, regardless of the current view. */
export function followHeadline(): void {
  const icon = document.querySelector('link[rel=icon]');
  effect(() => {
    const { level, text } = tabHeadline();
    const alert = level === 'ok' ? [] : [text.replace(/\.$/, '')];
    document.title = [...alert, viewTitle.value, 'tserf'].join(' · ');
    icon?.setAttribute('href', icons[level]);
  });
}

/** Replaces the headline while disconnected, so that a stale one doesn't look current. */
function tabHeadline(): Headline {
  if (connection.value === 'lost') return { level: 'warning', text: 'Disconnected' };
  if (connection.value === 'needs token') return { level: 'warning', text: 'Not signed in' };
  return headline.value ?? { level: 'ok', text: '' };
}
