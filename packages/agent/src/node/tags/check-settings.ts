import type { Tags } from '@tserf/core';
import { tagsProblem } from '@tserf/core/internal';
import { badStart, type Problems } from '../../config/config-error.js';
import type { NodeSettings } from '../settings.js';

/** The tags of a node, including the deprecated role. */
export function configuredTags({ tags, role }: NodeSettings): Tags {
  return role ? { ...tags, role } : { ...tags };
}

export function* tagProblems(settings: NodeSettings, protocol: number): Problems {
  const tags = configuredTags(settings);
  if (settings.tags_file && Object.keys(tags).length > 0) {
    const remedy = "the tags file already contains the tags, so remove 'tags' and 'role'";
    yield badStart(['tags_file'], `Tags config not allowed while using tag files (${remedy})`);
  }
  const tooLong = tagsProblem(tags, protocol);
  if (tooLong !== undefined) yield badStart(['tags'], `${tooLong} (use fewer or shorter tags)`);
}
