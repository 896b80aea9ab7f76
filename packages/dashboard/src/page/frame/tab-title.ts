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

/** Shows the headline in the title and the icon of the browser's tab, whichever view is open. */
export function followHeadline(): void {
  const icon = document.querySelector('link[rel=icon]');
  effect(() => {
    const { level, text } = tabHeadline();
    const news = level === 'ok' ? [] : [text.replace(/\.$/, '')];
    document.title = [...news, viewTitle.value, 'tserf'].join(' · ');
    icon?.setAttribute('href', icons[level]);
  });
}

/** An old headline must not look current. */
function tabHeadline(): Headline {
  if (connection.value === 'lost') return { level: 'warning', text: 'No answer' };
  if (connection.value === 'needs token') return { level: 'warning', text: 'Not signed in' };
  return headline.value ?? { level: 'ok', text: '' };
}
