import type { ComponentChildren, Ref } from 'preact';
import type { Node } from '../../api/schemas.js';
import { connection, now } from '../agent/state.js';
import { linkTo, linkToNode, linkToService } from '../browser/route.js';
import { duration, exactTime, listed, shortTime } from '../format/words.js';
import { filterFor } from '../model/filter.js';

/** The sentence that answers the question of a view. It steps back while the agent is lost. */
export function Headline({ children }: { children: ComponentChildren }) {
  return connection.value === 'lost' ? <p class="large">{children}</p> : <h1>{children}</h1>;
}

export function Section(props: {
  title: string;
  extra?: ComponentChildren;
  children: ComponentChildren;
}) {
  return (
    <section class="section">
      <header>
        <h2>{props.title}</h2>
        {props.extra}
      </header>
      {props.children}
    </section>
  );
}

/** ` 4 minutes ago`, with a space in front, or nothing if the time is not known. */
export function Ago({ at, isShort = false }: { at: number | undefined; isShort?: boolean }) {
  if (at === undefined) return null;
  const ageMs = now.value - at;
  const age = isShort ? duration(ageMs, true) : `${duration(ageMs)} ago`;
  return <span title={exactTime(at)}> {ageMs < 3_000 ? 'just now' : age}</span>;
}

/** `maintenance until 16:00 (kernel upgrade)` */
export function MaintenanceText({
  maintenance,
}: {
  maintenance: NonNullable<Node['maintenance']>;
}) {
  const { untilMs, reason } = maintenance;
  return (
    <>
      maintenance until {shortTime(untilMs, now.value)}
      {reason && ` (${reason})`}
    </>
  );
}

export function ServiceLink({ name }: { name: string }) {
  return (
    <a class="name" href={linkToService(name)}>
      {name}
    </a>
  );
}

export function NodeLink({ name }: { name: string }) {
  return (
    <a class="name" href={linkToNode(name)}>
      {name}
    </a>
  );
}

/** `web-1, web-2, web-3 and 9 more` */
export function NodeLinks({ names }: { names: readonly string[] }) {
  return <>{listed(names.map((name) => <NodeLink key={name} name={name} />))}</>;
}

export function TagLink({ tag }: { tag: string }) {
  return <a href={linkTo('overview', { q: filterFor(tag) })}>{tag}</a>;
}

/** One line of a `<dl>`. */
export function Fact({ name, children }: { name: string; children: ComponentChildren }) {
  return (
    <>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </>
  );
}

export function Command({ children }: { children: string }) {
  return <code class="command">{children}</code>;
}

/** A command, and what it is good for. */
export function Remedy({ command, children }: { command: string; children: ComponentChildren }) {
  return (
    <li>
      <p>{children}</p>
      <Command>{command}</Command>
    </li>
  );
}

/** What a program has printed, or the text of a file. */
export function Output(props: { children: ComponentChildren; ref?: Ref<HTMLPreElement> }) {
  // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
  return <pre class="output" tabIndex={0} {...props} />;
}
