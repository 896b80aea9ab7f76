import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { State } from '../../api/schemas.js';
import { errorText } from '../agent/request.js';
import { refusals } from '../agent/state.js';
import { sentence } from '../format/words.js';
import { Button } from './controls.js';
import { Marked } from './marks.js';
import { Command } from './text.js';

interface Content {
  readonly title: string;
  readonly text: ComponentChildren;
  /** The equivalent CLI command. */
  readonly command?: string;
  readonly action?: {
    readonly needs: keyof State['refusals'];
    /** Names the effect, such as "Roll back on 7 nodes". */
    readonly label: string;
    readonly run: () => unknown;
  };
}

const shown = signal<Content | undefined>(undefined);

/**
 * Opens a dialog. Its content doesn't update as the cluster changes, so the user confirms exactly
 * what they read.
 */
export function openDialog(content: Content): void {
  shown.value = content;
}

/** Renders the open dialog. The page has exactly one outlet. */
export function DialogOutlet() {
  return shown.value ? <Dialog {...shown.value} /> : null;
}

function Dialog({ title, text, command, action }: Content) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [isBusy, setBusy] = useState(false);
  const [failure, setFailure] = useState<string>();
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const refusal = action && refusals.value[action.needs];
  const isOffered = action !== undefined && refusal === undefined;
  const close = () => dialog.current?.close();
  const confirm = async () => {
    setBusy(true);
    try {
      await action?.run();
      close();
    } catch (error) {
      setFailure(errorText(error));
      setBusy(false);
    }
  };
  return (
    <dialog
      ref={dialog}
      aria-label={title}
      onClose={() => {
        shown.value = undefined;
      }}
    >
      <h2>{title}</h2>
      <div>{text}</div>
      <Refusal reason={refusal} />
      <Failure reason={failure} />
      {command && <Command>{command}</Command>}
      <div class="buttons">
        <Button onClick={close}>Close</Button>
        {isOffered && (
          <Button look="button primary" disabled={isBusy} onClick={confirm}>
            {action.label}
          </Button>
        )}
      </div>
    </dialog>
  );
}

/** Shows why the agent doesn't allow an action, if there is a reason. */
export function Refusal({ reason }: { reason: string | undefined }) {
  if (reason === undefined) return null;
  return (
    <p>
      <Marked mark="problem">This action is not allowed. {sentence(reason)}</Marked>
    </p>
  );
}

/** Shows why an action failed, if it did. */
export function Failure({ reason }: { reason: string | undefined }) {
  if (reason === undefined) return null;
  return (
    <p class="failed" role="alert">
      <Marked mark="failed">{sentence(reason)}</Marked>
    </p>
  );
}
