/** Returns the code that an `ADDRESS_IN_USE` error advises: the indented block after a colon. */
export function advisedCode(output: string): string {
  const code = /(?:first|list):\n\n((?: {2}.*\n)+)/.exec(output)?.[1];
  if (code === undefined) throw new Error(`no code is advised in:\n${output}`);
  return code;
}
