/**
 * The script that the engine thread runs. When running from source, this is a file URL. The build
 * (`bundle-engine.mjs`) replaces it with the bundled source text, because a bundled application
 * would lose the file and one script loads faster than a hundred modules.
 */
export const engineProgram: URL | string = new URL('./engine-thread.js', import.meta.url);
