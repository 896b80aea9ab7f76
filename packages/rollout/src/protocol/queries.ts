import {
  chunkReplySchema,
  chunkRequestSchema,
  fileRefSchema,
  fileStateSchema,
} from './file-ref.js';
import { engineMessages, message } from './messages.js';
import { viewSchema } from './view.js';

/** What the rollout plugins of members, and dashboards, ask each other. */
export const rolloutQueries = {
  ...engineMessages,
  /** Asks whether a member has a file. It answers `missing` to members that may not read the file. */
  locate: message({ file: fileRefSchema }, fileStateSchema),
  /** Fetches a chunk of a file. The chunk travels as the bytes of the reply. */
  chunk: message(chunkRequestSchema.shape, chunkReplySchema),
  /** Not for readers: it has the output of failed steps. */
  view: message({}, viewSchema),
} as const;
