import { errorCode } from '@tserf/core/internal';
import { reasonOf } from '../system/reason-of.js';

const publishJavaScript =
  'a package must contain JavaScript: compile it with tsc before you publish it';

/** Says what to do if importing `file` has failed because of how Node.js treats TypeScript. */
export function typeScriptRemedy(error: unknown, file: string): string | undefined {
  const reason = reasonOf(error);
  // This error has no code. Node.js's own advice, to use .mjs, doesn't suit TypeScript.
  if (file.endsWith('.ts') && reason.includes('import statement outside a module'))
    return 'set "type": "module" in the nearest package.json, or rename the file to .mts';
  if (!/\.[cm]?ts\b/.test(reason)) return undefined;
  switch (errorCode(error)) {
    case 'ERR_UNSUPPORTED_NODE_MODULES_TYPE_STRIPPING':
      return publishJavaScript;
    case 'ERR_MODULE_NOT_FOUND':
      // Node.js uses this code for a missing package too, but sets `url` only for a file.
      return Object(error).url && "import a file by its real name, as in './protocol.ts'";
    default:
      return undefined;
  }
}
