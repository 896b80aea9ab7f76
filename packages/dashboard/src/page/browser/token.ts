import { signal } from '@preact/signals';

/**
 * Sent with each request. Unlike a cookie, it is never attached to requests from other websites.
 */
export const token = signal(storage()?.getItem('token') ?? '');

/** Keeps the token until the tab is closed. */
export function setToken(value: string): void {
  storage()?.setItem('token', value);
  token.value = value;
}

function storage(): Storage | undefined {
  try {
    return sessionStorage;
  } catch {
    return undefined; // The browser is configured to block site data.
  }
}
