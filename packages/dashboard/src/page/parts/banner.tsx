import type { ComponentChildren } from 'preact';
import type { MarkName } from '../model/marks.js';
import { Mark } from './marks.js';
import { Headline } from './text.js';

/**
 * A headline with its mark and a line about the impact on users. Outages are shown as a red block.
 */
export function Banner(props: { mark: MarkName; title: string; children: ComponentChildren }) {
  return (
    <div class={props.mark === 'outage' ? 'banner outage' : 'banner'}>
      <Mark name={props.mark} />
      <Headline>{props.title}</Headline>
      <p class="impact">{props.children}</p>
    </div>
  );
}
