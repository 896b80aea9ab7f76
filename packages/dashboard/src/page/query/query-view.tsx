import { type Signal, signal } from '@preact/signals';
import { createSender } from '../agent/sending.js';
import { refusals } from '../agent/state.js';
import { commandLine, toFlags } from '../format/commands.js';
import { capitalize, count, listParts } from '../format/words.js';
import { Button, verbatim } from '../parts/controls.js';
import { Failure, openDialog, Refusal } from '../parts/dialog.js';
import { Command, Headline } from '../parts/text.js';
import { Answers } from './answers.js';
import { Suggestions } from './suggestions.js';
import { patternsOf, targetsOf } from './targets.js';

// The form state survives switching views. It isn't kept in the URL, so that a link can't prefill
// an action.
const emptyForm = () => ({ name: signal(''), to: signal(''), payload: signal('') });
const forms = { query: emptyForm(), event: emptyForm() };
const chosenKind = signal<keyof typeof forms>('query');
const { latest, send, forget } = createSender();

/** Sends a query or event, and shows each response as it arrives. */
export function QueryView() {
  const { run, failure } = latest.value;
  const kind = chosenKind.value;
  const form = forms[kind];
  const message = {
    name: form.name.value.trim(),
    to: patternsOf(form.to.value),
    payload: form.payload.value,
  };
  const { name, to, payload } = message;
  // Add a match-all -to flag for events, because targets only acknowledge an event that is sent
  // with -to.
  const flags = toFlags(kind === 'event' && Object.keys(to).length === 0 ? { name: '.*' } : to);
  const command = commandLine(kind, flags, name || 'NAME', ...(payload ? [payload] : []));
  const refusal = refusals.value[kind];

  function submit(event: Event): void {
    event.preventDefault();
    if (kind === 'query') send(kind, message);
    else confirmAndSend();
  }

  /** Asks for confirmation, because the page can't know whether a handler restarts something. */
  function confirmAndSend(): void {
    const names = targetsOf(to);
    const audience = names ? count(names.length) : 'the matching nodes';
    openDialog({
      title: `Send “${name}” to ${audience}?`,
      text: `Its handlers run on ${names?.length ? listParts(names).join('') : audience} simultaneously.`,
      command,
      action: { label: `Send to ${audience}`, run: () => send(kind, message) },
    });
  }

  function choose(other: typeof kind): void {
    chosenKind.value = other;
    forget();
  }

  /** Only fills in the form, because the page can't know whether a handler has side effects. */
  function suggest(suggested: string): void {
    form.name.value = suggested;
    document.querySelector('input')?.focus();
  }

  return (
    <>
      <Headline>
        {kind === 'query' ? 'Send a query to your nodes.' : 'Send an event to your nodes.'}
      </Headline>
      <div class="columns query-view">
        <form class="form" onSubmit={submit}>
          <div class="toggles">
            {(['query', 'event'] as const).map((each) => (
              <Button
                key={each}
                look="toggle"
                aria-pressed={each === kind}
                onClick={() => choose(each)}
              >
                {capitalize(each)}
              </Button>
            ))}
          </div>
          <Field label="Name" text={form.name} />
          <Field label="To" text={form.to} otherwise="all nodes, or a tag: role=web" />
          <Field label="Payload" text={form.payload} otherwise="empty" />
          <button
            type="submit"
            class="button primary"
            disabled={refusal !== undefined}
            onClick={ignoreSecondClick}
          >
            {kind === 'query' ? 'Send query' : 'Send event…'}
          </button>
          <Refusal reason={refusal} />
          <Failure reason={failure} />
          <div class="stack">
            <p class="hint">Equivalent command:</p>
            <Command>{command}</Command>
          </div>
        </form>
        {run ? (
          <Answers run={run} onClose={forget} />
        ) : (
          <Suggestions kind={kind} onPick={suggest} />
        )}
      </div>
    </>
  );
}

/** A handler may have side effects, so a double click sends only once. */
function ignoreSecondClick(event: MouseEvent): void {
  if (event.detail > 1) event.preventDefault();
}

/**
 * `otherwise` is a placeholder that explains what an empty field means. Without it, the field is
 * required.
 */
function Field({
  label,
  text,
  otherwise,
}: {
  label: string;
  text: Signal<string>;
  otherwise?: string;
}) {
  return (
    <label>
      {label}
      <input
        type="text"
        {...verbatim}
        value={text.value}
        placeholder={otherwise}
        required={otherwise === undefined}
        pattern={otherwise === undefined ? '.*\\S.*' : undefined}
        onInput={({ currentTarget }) => {
          text.value = currentTarget.value;
        }}
      />
    </label>
  );
}
