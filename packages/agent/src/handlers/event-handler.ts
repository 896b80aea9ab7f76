import { type EventPattern, parseEventPattern } from '../node/events/event-pattern.js';

/** One filter element of a Serf-style handler, with its script. */
export interface EventHandler {
  readonly pattern: EventPattern;
  readonly script: string;
}

/** A handler's filter contains an unknown event. The message matches Serf's. */
export class EventHandlerError extends Error {
  override readonly name = 'EventHandlerError';
}

/**
 * Parses `[FILTER=]SCRIPT` (protocol/agent §15.1). The string is split at the first `=`, and each
 * filter element becomes a separate handler. Without a filter, the script runs for every event.
 *
 * @throws {EventHandlerError} For the first unknown event.
 */
export function parseEventHandler(text: string): EventHandler[] {
  const at = text.indexOf('=');
  const filter = text.slice(0, Math.max(0, at)) || '*';
  const script = text.slice(at + 1);
  return filter.split(',').map((element) => {
    const pattern = parseEventPattern(element);
    if (pattern !== undefined) return { pattern, script };
    throw new EventHandlerError(`Invalid event script: Event '${element}' invoking '${script}'`);
  });
}
