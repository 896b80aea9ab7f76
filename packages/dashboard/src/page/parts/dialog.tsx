import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { sentence } from '../format/words.js';
import { Button } from './controls.js';
import { Marked } from './marks.js';
import { Command } from './text.js';

interface Content {
  readonly title: string;
  readonly text: ComponentChildren;
  /** A CLI command to copy. */
  readonly command?: string;
  readonly action?: {
    /** Names the effect, such as "Send to 7 nodes". */
    readonly label: string;
    readonly run: () => void;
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
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const close = () => dialog.current?.close();
  const confirm = () => {
    action?.run();
    close();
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
      {command && <Command>{command}</Command>}
      <div class="buttons">
        <Button onClick={close}>Close</Button>
        {action && (
          <Button look="button primary" onClick={confirm}>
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
