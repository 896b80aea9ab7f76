import { localPath } from '@tserf/agent/plugin';

/** The pattern allows `~` for the sake of the JSON Schema, which sees the path before its expansion. */
export const absolutePath = localPath().regex(/^(\/|~\/|~$)/, 'must be an absolute path');
