import { useLayoutEffect, useRef } from 'preact/hooks';
import { refusals } from '../agent/state.js';
import { parameter, setParameter } from '../browser/route.js';
import { sentence } from '../format/words.js';
import { Button } from '../parts/controls.js';
import { Output, Section } from '../parts/text.js';

function lookOf(line: string): string {
  const level = /\[(\w+)\]/.exec(line)?.[1];
  if (level === 'ERR') return 'failed';
  return level === 'WARN' ? 'problem' : '';
}

/** Shows the tail of a node's log, and follows new lines unless the user has scrolled up. */
export function Log({ lines }: { lines: readonly string[] }) {
  const showsAll = parameter('log') !== 'warnings';
  const shown = lines.filter((line) => showsAll || lookOf(line) !== '');
  const output = useRef<HTMLPreElement>(null);
  const { scrollTop = 0, clientHeight = 0, scrollHeight = 0 } = output.current ?? {};
  const wasAtEnd = scrollTop + clientHeight >= scrollHeight - 4;
  useLayoutEffect(() => {
    if (wasAtEnd) output.current?.scrollTo({ top: output.current.scrollHeight });
  });
  const refusal = refusals.value.log;
  if (refusal)
    return (
      <Section title="Log">
        <p class="quiet">{sentence(refusal)}</p>
      </Section>
    );
  const levels = (
    <div class="toggles">
      <Button look="toggle" aria-pressed={showsAll} onClick={() => setParameter('log', '')}>
        All
      </Button>
      <Button
        look="toggle"
        aria-pressed={!showsAll}
        onClick={() => setParameter('log', 'warnings')}
      >
        Warnings
      </Button>
    </div>
  );
  return (
    <Section title="Log" extra={levels}>
      <Output ref={output}>
        {shown.map((line, index) => (
          <span key={index} class={lookOf(line)}>{`${line}\n`}</span>
        ))}
        {shown.length === 0 && (showsAll ? 'No log entries.' : 'No warnings.')}
      </Output>
    </Section>
  );
}
