import { type EventPattern, parseEventPattern } from '../node/events/event-pattern.js';

/** One element of a handler in Serf's form. */
export interface EventHandler {
  readonly pattern: EventPattern;
  readonly script: string;
}

/** The filter of a handler holds an unknown event. The message is Serf's. */
export class EventHandlerError extends Error {
  override readonly name = 'EventHandlerError';
}

/**
 * Parses `[FILTER=]SCRIPT` (protocol/agent §15.1). The text is split at the first `=`, and each element of the filter
 * becomes a handler of its own. Without a filter, the script runs for every event.
 *
 * @throws {EventHandlerError} for the first unknown event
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
