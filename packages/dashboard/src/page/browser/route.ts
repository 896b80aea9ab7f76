import { computed, signal } from '@preact/signals';
import { setToken } from './token.js';

// The URL holds the view and its settings, as in `#/overview?q=failed`, so that links can be
// shared.

const fragment = signal('');
const parameters = computed(() => new URLSearchParams(fragment.value.replace(/^[^?]*/, '')));

export const view = computed(() => /^#\/(\w+)/.exec(fragment.value)?.[1] ?? 'overview');

export const parameter = (name: string) => parameters.value.get(name) ?? '';

/**
 * Changes a view setting without adding a browser history entry. An empty value removes the
 * setting.
 */
export function setParameter(name: string, value: string): void {
  fragment.value = linkTo(view.value, { ...Object.fromEntries(parameters.value), [name]: value });
  history.replaceState(null, '', fragment.value);
}

export function linkTo(target: string, settings: Readonly<Record<string, string>> = {}): string {
  const query = new URLSearchParams(Object.entries(settings).filter(([, value]) => value !== ''));
  return query.size > 0 ? `#/${target}?${query}` : `#/${target}`;
}

export const linkToNode = (name: string) => linkTo('node', { name });

export const linkToService = (name: string) => linkTo('service', { name });

export function followUrl(): void {
  readUrl();
  addEventListener('hashchange', readUrl);
}

function readUrl(): void {
  if (location.hash.startsWith('#token=')) {
    const given = new URLSearchParams(location.hash.slice(1).replaceAll('+', '%2B'));
    setToken(given.get('token') ?? '');
    // Keep the token out of bookmarks and shared links.
    history.replaceState(null, '', linkTo('overview'));
  }
  fragment.value = location.hash;
}
