/** The name of the JavaScript runtime, unless it is Node.js. */
export const otherRuntime = ['Bun', 'Deno'].find((name) => name.toLowerCase() in process.versions);
