import { readFile, rm, writeFile } from 'node:fs/promises';
import type { TagChanges, Tags } from '@tserf/core';
import { changeTags, createMutex, errorText, tagsProblem, withRemedy } from '@tserf/core/internal';
import type { Log } from '../../system/log/log-record.js';
import type { NodeConfig } from '../settings.js';
import { downTag } from './down-tag.js';
import { readTagsFile, TagsFileError, writeTagsFile } from './tags-file.js';
import {
  type FittedTags,
  fittedPorts,
  fittedTags,
  isRoutingTag,
  type PluginTag,
  visibleTags,
} from './visible-tags.js';

type TagSettings = Pick<NodeConfig, 'tags' | 'tagsFile' | 'protocol'>;
/** Sends changes to the cluster. */
type Announce = (changes: TagChanges) => Promise<void>;

/**
 * Minimum interval between plugin-driven changes of the `down` tag, no matter how many services
 * fail or flap, because each change is gossiped to all members.
 */
const downPauseMs = 10_000;

/** Receives the tags being announced to the cluster, and the subset that the operator set. */
export type TagsListener = (announced: Tags, operatorTags: Tags) => void;

/**
 * This node's tags, from the configuration or the tags file plus runtime changes (protocol/agent
 * §17). Changes are applied serially, and each is written to the file before it is sent to the
 * cluster.
 */
export class LocalTags {
  readonly #settings: TagSettings;
  readonly #log: Log;
  #tags: Tags;
  /**
   * The tags that plugins have set. They are not persisted, because only a running plugin can keep
   * them up to date.
   */
  #pluginTags: readonly PluginTag[] = [];
  /** Serializes changes. */
  readonly #withLock = createMutex();
  /** The last announced value of the `down` tag. */
  #sentDown: string | undefined;
  /** Persists the plugins' `down` tag across restarts. */
  #downFile: string | undefined;
  /** Rate-limit timer that starts after each `down` tag change. */
  #downPause: NodeJS.Timeout | undefined;
  #listener: TagsListener | undefined;

  /**
   * Reads the tags file, if there is one.
   *
   * @throws {TagsFileError} With Serf's wording.
   */
  static async open(settings: TagSettings, log: Log): Promise<LocalTags> {
    const { tags, tagsFile } = settings;
    refuseTagsTwice(settings);
    const kept = tagsFile === undefined ? undefined : await readTagsFile(tagsFile);
    if (kept === undefined) return new LocalTags(settings, tags, log);
    log('INFO', `agent: Restored ${Object.keys(kept).length} tag(s) from ${tagsFile}`);
    return new LocalTags(settings, kept, log);
  }

  private constructor(settings: TagSettings, tags: Tags, log: Log) {
    this.#settings = settings;
    this.#tags = { ...tags };
    this.#sentDown = tags[downTag];
    this.#log = log;
  }

  /** The tags of the operator and of the plugins. */
  get current(): Tags {
    return this.#fitted.tags;
  }

  /** The tags from the configuration or the tags file, and from clients. */
  get ofOperator(): Tags {
    return this.#tags;
  }

  /** What has been given up so that the tags fit, if anything. */
  get loss(): string | undefined {
    return this.#fitted.loss;
  }

  get #fitted(): FittedTags {
    return fittedTags(this.#tags, this.#pluginTags, this.#settings.protocol);
  }

  /** Calls `listener` now and whenever a change is sent. It replaces any previous listener. */
  listen(listener: TagsListener): void {
    this.#listener = listener;
    this.#notify();
  }

  /**
   * Sends a pending `down` tag change immediately, bypassing the rate limit. Resolves after all
   * earlier changes have been passed to `announce`.
   */
  flush(announce: Announce): Promise<void> {
    return this.#change(announce, async () => {
      if (this.current[downTag] === this.#sentDown) return [];
      clearTimeout(this.#downPause);
      this.#downPause = undefined;
      return [];
    });
  }

  /**
   * Persists the `down` tag in a file from now on, and restores its last value. The node joins
   * before the first checks have run, so a dead service would otherwise appear to be up. The
   * restored value is dropped after ten seconds.
   */
  async restoreDown(file: string, announce: Announce): Promise<void> {
    this.#downFile = file;
    const value = await readFile(file, 'utf8').catch(() => '');
    if (value === '' || tagsProblem(this.#tags, this.#settings.protocol) !== undefined) return;
    this.#pluginTags = [{ plugin: this, name: downTag, value }];
    this.#sentDown = this.current[downTag];
    const forget = () => this.setForPlugin(this, downTag, undefined, announce).catch(() => {});
    setTimeout(forget, downPauseMs).unref();
  }

  /**
   * Applies a client's changes. Rejects with Serf's wording, in which case the tags are unchanged
   * unless `announce` timed out.
   *
   * @param approve Rejects if the operator's tags must not become these.
   */
  update(
    changes: TagChanges,
    announce: Announce,
    approve?: (tags: Tags) => Promise<void>,
  ): Promise<void> {
    return this.#change(announce, async () => {
      const tags = changeTags(this.#tags, changes);
      if (Object.keys(changes.set ?? {}).length > 0) this.#checkSize(tags, this.#pluginTags);
      await approve?.(tags);
      await this.#save(tags);
      this.#tags = tags;
      return [...Object.keys(changes.set ?? {}), ...(changes.delete ?? [])];
    });
  }

  /**
   * Sets a tag on behalf of a plugin, or removes it if `value` is undefined. Changes to the `down`
   * tag may be delayed.
   */
  setForPlugin(
    plugin: object,
    name: string,
    value: string | undefined,
    announce: Announce,
  ): Promise<void> {
    return this.#change(announce, async () => {
      const others = this.#pluginTags.filter((tag) => tag.plugin !== plugin || tag.name !== name);
      const changed = value === undefined ? others : [...others, { plugin, name, value }];
      if (value !== undefined && !isRoutingTag(name)) this.#checkSize(this.#tags, changed);
      this.#pluginTags = changed;
      if (name === downTag) await this.#saveDown();
      return [];
    });
  }

  /**
   * Runs a change after all earlier ones. Announces the tags that have changed, and those whose
   * names it returns.
   */
  async #change(announce: Announce, change: () => Promise<readonly string[]>): Promise<void> {
    const { announced } = await this.#withLock(async () => {
      const before = this.current;
      const named = await change();
      const tags = this.current;
      const changed = Object.keys({ ...before, ...tags }).filter(
        (name) => name !== downTag && before[name] !== tags[name],
      );
      const names = [...new Set([...named, ...changed])];
      // Piggyback a pending `down` change on any other change. This costs no extra message, and the
      // other tags may need the space that the change frees up.
      if (tags[downTag] !== this.#sentDown && (names.length > 0 || this.#downPause === undefined)) {
        names.push(downTag);
        this.#sentDown = tags[downTag];
        this.#pauseDown(announce);
      }
      if (names.length === 0) return {};
      this.#notify();
      const set = Object.entries(tags).filter(([name]) => names.includes(name));
      const deleted = names.filter((name) => !Object.hasOwn(tags, name));
      // Not awaited, so that the next change can start while this one is being sent.
      return { announced: announce({ set: Object.fromEntries(set), delete: deleted }) };
    });
    await announced;
  }

  #notify(): void {
    this.#listener?.(this.current, this.#tags);
  }

  /** Ignores errors, because a full disk must not keep the tag from being announced. */
  async #saveDown(): Promise<void> {
    const file = this.#downFile;
    const value = visibleTags({}, this.#pluginTags)[downTag];
    if (file !== undefined) await (value ? writeFile(file, value) : rm(file)).catch(() => {});
  }

  #pauseDown(announce: Announce): void {
    clearTimeout(this.#downPause);
    this.#downPause = setTimeout(() => {
      this.#downPause = undefined;
      this.#change(announce, async () => []).catch((error) =>
        this.#log('WARN', `agent: Failed to broadcast the "${downTag}" tag: ${errorText(error)}`),
      );
    }, downPauseMs).unref();
  }

  /**
   * Checks the size before the tags are written. Serf writes oversized tags to the file, and then
   * fails to start with that file.
   */
  #checkSize(tags: Tags, pluginTags: readonly PluginTag[]): void {
    const { protocol } = this.#settings;
    const { omitted } = fittedPorts(tags, pluginTags, protocol);
    if (omitted.length > fittedPorts(this.#tags, pluginTags, protocol).omitted.length)
      throw new Error(`the tags would leave no room to publish the port ${omitted[0]}`);
    // While the routing tags don't fit anyway, allow a change that doesn't make that worse.
    const isNoWorse = fittedTags(tags, pluginTags, protocol).loss === this.loss;
    const counted = pluginTags.filter(({ name }) => !(isNoWorse && isRoutingTag(name)));
    const problem = tagsProblem(visibleTags(tags, counted), protocol);
    if (problem !== undefined) throw new Error(problem);
  }

  async #save(tags: Tags): Promise<void> {
    const { tagsFile } = this.#settings;
    if (tagsFile === undefined) return;
    try {
      await writeTagsFile(tagsFile, tags);
    } catch (error) {
      if (error instanceof TagsFileError) this.#log('ERR', `agent: ${error.message}`);
      throw error;
    }
  }
}

/**
 * Returns the difference between the old and new configured tags. A reload applies only that, so tags
 * that were set at runtime are kept, whereas Serf removes them and empties the tags file.
 */
export function configuredChanges(before: Tags, after: Tags): TagChanges | undefined {
  const changed = Object.entries(after).filter(
    ([name, value]) => !Object.hasOwn(before, name) || before[name] !== value,
  );
  const gone = Object.keys(before).filter((name) => !Object.hasOwn(after, name));
  if (changed.length + gone.length === 0) return undefined;
  return { set: Object.fromEntries(changed), delete: gone };
}

/** @throws {TagsFileError} If the configuration has both tags and a tags file. */
function refuseTagsTwice({ tags, tagsFile }: TagSettings): void {
  if (tagsFile === undefined || Object.keys(tags).length === 0) return;
  throw withRemedy(
    new TagsFileError('Tags config not allowed while using tag files'),
    "the tags file already contains the tags, so remove -tag, -role, 'tags' and 'role'",
  );
}
