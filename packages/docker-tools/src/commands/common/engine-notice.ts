import { type Io, printLine, showValue } from '@tserf/command';
import { stepPrinter } from '@tserf/command/operations';

/** Names the engine before a command destroys something without asking. */
export function announceEngine(io: Io, name: string, progress?: string): void {
  if (progress === 'json') stepPrinter(io, progress)({ name: 'engine', subject: name, tookMs: 0 });
  else printLine(io.stderr, `Using the Docker Engine at ${showValue(name)}.`);
}
