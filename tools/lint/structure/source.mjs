import { dirname, join } from 'node:path';
import { parseSync, Visitor } from 'oxc-parser';

/**
 * Parses a module.
 *
 * @returns Its `imports` (static, dynamic and type-only) and its `words` (identifiers and string
 *   literals, excluding comments).
 */
export function parseSource(file, text) {
  const imports = [];
  const words = [];
  const lineOf = (node) => text.slice(0, node.start).split('\n').length;
  const addImport = (source, isTypeOnly) => {
    // The specifier of a dynamic import may be computed.
    if (typeof source?.value !== 'string') return;
    imports.push({ specifier: source.value, isTypeOnly, line: lineOf(source) });
  };
  const addWord = (node, kind, word) => words.push({ kind, text: word, line: () => lineOf(node) });
  new Visitor({
    ImportDeclaration: (node) => addImport(node.source, node.importKind === 'type'),
    ExportNamedDeclaration: (node) => addImport(node.source, node.exportKind === 'type'),
    ExportAllDeclaration: (node) => addImport(node.source, node.exportKind === 'type'),
    ImportExpression: (node) => addImport(node.source, false),
    TSImportType: (node) => addImport(node.source, true),
    Identifier: (node) => addWord(node, 'identifier', node.name),
    PrivateIdentifier: (node) => addWord(node, 'identifier', node.name),
    Literal: (node) => typeof node.value === 'string' && addWord(node, 'string', node.value),
    TemplateElement: (node) => addWord(node, 'string', node.value.raw),
  }).visit(parseSync(file, text).program);
  return { file, imports, words };
}

/**
 * Resolves a relative specifier to a path, keeping its extension. Returns `undefined` for a
 * package.
 */
export function targetOf(file, specifier) {
  return specifier.startsWith('.') ? join(dirname(file), specifier) : undefined;
}
