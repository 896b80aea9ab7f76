import { parse, type ValueNode } from '@humanwhocodes/momoa';
import { depthLimit, type Position, SourceSyntaxError, type SourceValue } from './source-tree.js';

/**
 * Parses JSON with Serf's leniency: the last duplicate key wins, and anything after the first value
 * is ignored.
 *
 * @throws {SourceSyntaxError}
 */
export function readJsonSource(text: string): SourceValue {
  // Serf also rejects an empty file, which may be the result of a failed write.
  if (text.trim() === '') throw new SourceSyntaxError('the file is empty', start);
  const whole = attempt(text);
  if ('type' in whole) return treeOf(whole, text, 0);
  const first = attempt(text.slice(0, whole.offset));
  if ('type' in first) return treeOf(first, text, 0);
  const { line, column, offset } = whole;
  throw new SourceSyntaxError(adviceAt(text, offset), { line, column });
}

const start: Position = { line: 1, column: 1 };

function attempt(text: string): ValueNode | (Position & { readonly offset: number }) {
  try {
    return parse(text).body;
  } catch (error) {
    // The library recurses for each level and can overflow the stack.
    if (error instanceof RangeError) throw new SourceSyntaxError('nested too deeply', start);
    const { line, column, offset } = Object(error);
    if (typeof offset !== 'number') throw error;
    return { line, column, offset };
  }
}

/** The library's messages are not used, because they quote the file, which may hold secrets. */
function adviceAt(text: string, offset: number): string {
  const here = text.slice(offset, offset + 2);
  const before = text.slice(0, offset);
  const last = before.trimEnd().at(-1) ?? '';
  const quotes = before.replace(/\\./g, '').split('"').length - 1;
  if (quotes % 2 === 1) {
    if (/^(\r|\n|$)/.test(here)) return 'the closing quote is missing';
    return here < ' '
      ? 'write a tab or another control character as an escape, such as \\t'
      : 'invalid escape: write \\\\ for a backslash';
  }
  if (here === '') return 'the file ends too early: "}" or "]" is missing';
  if (/^(\/[/*]|#)/.test(here)) return 'JSON has no comments: remove it, or use a .yaml file';
  if (last === ',' && /^[\]}]/.test(here)) return 'remove the comma before this bracket';
  if (/^["[{\d]/.test(here) && !/\d\d$/.test(before + here[0]) && /["\]}\w]/.test(last))
    return 'a comma or a colon is missing before this';
  if (/^[\u201c\u201d\u2018\u2019']/.test(here)) return 'use straight double quotes (")';
  if (here.startsWith('\u00a0')) return 'replace the no-break space with an ordinary one';
  return 'this is not JSON: put keys and text in double quotes (the name of a YAML file must end in .yaml)';
}

function treeOf(node: ValueNode, text: string, depth: number): SourceValue {
  const at = positionOf(node);
  if (depth > depthLimit) throw new SourceSyntaxError('nested too deeply', at);
  if (node.type === 'Array') {
    const items = node.elements.map(({ value }) => treeOf(value, text, depth + 1));
    return { type: 'list', items, at };
  }
  if (node.type === 'Object') {
    const entries = node.members.map(({ name, value }) => ({
      key: name.type === 'String' ? name.value : name.name,
      at: positionOf(name),
      value: treeOf(value, text, depth + 1),
    }));
    return { type: 'map', entries, at };
  }
  const source = text.slice(node.loc.start.offset, node.loc.end.offset);
  return { type: 'scalar', value: 'value' in node ? node.value : null, source, at };
}

function positionOf({ loc }: Pick<ValueNode, 'loc'>): Position {
  return { line: loc.start.line, column: loc.start.column };
}
