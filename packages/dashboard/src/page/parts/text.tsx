import type { ComponentChildren, Ref } from 'preact';
import { useState } from 'preact/hooks';
import type { Node } from '../../api/schemas.js';
import { connection, now } from '../agent/state.js';
import { linkTo, linkToNode, linkToService } from '../browser/route.js';
import { duration, exactTime, listParts, shortTime } from '../format/words.js';
import { filterFor } from '../model/filter.js';

/** A view's main heading. It is demoted to a paragraph while the connection is lost. */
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

/**
 * Renders an age with a leading space, such as ` 4 minutes ago`, or nothing if the time is unknown.
 */
export function Ago({ at, isShort = false }: { at: number | undefined; isShort?: boolean }) {
  if (at === undefined) return null;
  const ageMs = now.value - at;
  const age = isShort ? duration(ageMs, true) : `${duration(ageMs)} ago`;
  return <span title={exactTime(at)}> {ageMs < 3_000 ? 'just now' : age}</span>;
}

/** Renders a maintenance window, such as `maintenance until 16:00 (kernel upgrade)`. */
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

/** Renders a list of node links, such as `web-1, web-2, web-3 and 9 more`. */
export function NodeLinks({ names }: { names: readonly string[] }) {
  return <>{listParts(names.map((name) => <NodeLink key={name} name={name} />))}</>;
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
  const [copied, setCopied] = useState<string>();
  const copy = () => navigator.clipboard.writeText(children).then(() => setCopied(children));
  // Browsers only offer the clipboard over HTTPS and on localhost. A click selects the text anyway.
  return (
    <code class="command">
      {children}
      {isSecureContext && (
        <button type="button" aria-label={copied === children ? 'Copied' : 'Copy'} onClick={copy} />
      )}
    </code>
  );
}

/** A suggested command with an explanation. */
export function Remedy({ command, children }: { command: string; children: ComponentChildren }) {
  return (
    <li>
      <p>{children}</p>
      <Command>{command}</Command>
    </li>
  );
}

/** Displays command output or file contents. */
export function Output(props: { children: ComponentChildren; ref?: Ref<HTMLPreElement> }) {
  // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
  return <pre class="output" tabIndex={0} {...props} />;
}
