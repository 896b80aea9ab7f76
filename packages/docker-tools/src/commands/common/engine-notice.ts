import { type Io, printLine, showValue } from '@tserf/command';

/** Names the engine before a command destroys something without asking. */
export function announceEngine({ stderr }: Io, name: string, progress = 'auto'): void {
  if (progress === 'auto' || progress === 'plain')
    printLine(stderr, `Using the Docker Engine at ${showValue(name)}.`);
}
