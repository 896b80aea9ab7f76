import type { ComponentChildren } from 'preact';
import { parameter, setParameter } from '../browser/route.js';

/** A filter input that is bound to the URL's `q` parameter. */
export function FilterField({ label, examples }: { label: string; examples: string }) {
  return (
    <input
      type="search"
      maxLength={200}
      value={parameter('q')}
      placeholder={`Filter: ${examples}`}
      aria-label={label}
      aria-keyshortcuts="/"
      {...verbatim}
      onInput={({ currentTarget }) => setParameter('q', currentTarget.value)}
      onKeyDown={({ key }) => key === 'Escape' && setParameter('q', '')}
    />
  );
}

/** Disables autocorrection for fields that take names. */
export const verbatim = { autocomplete: 'off', autocapitalize: 'off', spellcheck: false } as const;

/** A selector that is bound to the URL parameter given by `name`. */
export function Choice(props: {
  label: string;
  name: string;
  value: string;
  options: readonly string[];
}) {
  return (
    <label class="choice">
      {props.label}
      <select
        value={props.value}
        onChange={({ currentTarget }) => setParameter(props.name, currentTarget.value)}
      >
        {props.options.map((option) => (
          <option key={option} value={option}>
            {option}
          </option>
        ))}
      </select>
    </label>
  );
}

interface ButtonProps {
  readonly look?: 'button' | 'button primary' | 'link' | 'toggle';
  readonly 'aria-pressed'?: boolean;
  readonly disabled?: boolean;
  readonly onClick: () => unknown;
  readonly children: ComponentChildren;
}

export function Button({ look = 'button', ...rest }: ButtonProps) {
  return <button type="button" class={look} {...rest} />;
}
