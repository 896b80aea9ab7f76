import type { Tags } from '@tserf/core';
import type { TagsListener } from '../node/tags/local-tags.js';
import { type PluginTag, visibleTags } from '../node/tags/visible-tags.js';

/**
 * The tags of a `TestHandler`'s node. They are merged as in an agent, but every change is announced
 * immediately.
 */
export class TestTags {
  readonly #announce: TagsListener;
  #operatorTags: Tags = {};
  #pluginTags: readonly PluginTag[] = [];

  constructor(operatorTags: Tags, announce: TagsListener) {
    this.#announce = announce;
    this.setForOperator(operatorTags);
  }

  setForOperator(tags: Tags): void {
    this.#operatorTags = tags;
    this.#announce(visibleTags(tags, this.#pluginTags), tags);
  }

  setForPlugin(plugin: object, name: string, value: string | undefined): void {
    const others = this.#pluginTags.filter((tag) => tag.plugin !== plugin || tag.name !== name);
    this.#pluginTags = value === undefined ? others : [...others, { plugin, name, value }];
    this.#announce(visibleTags(this.#operatorTags, this.#pluginTags), this.#operatorTags);
  }
}
