import type { Provenance } from '@tserf/core/internal';
import { encodingProblem } from '@tserf/core/internal';
import {
  type DocumentOptions,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  type ParseOptions,
  parseDocument,
  type Scalar,
  type SchemaOptions,
} from 'yaml';
import { readJsonSource } from './json-source.js';
import {
  depthLimit,
  type Position,
  type SourceEntry,
  SourceSyntaxError,
  type SourceValue,
} from './source-tree.js';
import {
  describeYamlError,
  noBreakSpaceIn,
  quoted,
  quoteIt,
  separatorProblem,
} from './yaml-errors.js';

interface SourceOptions {
  readonly isYaml: boolean;
  /** Keys that are safe to quote in errors. Any other text may be a secret. */
  readonly knownKeys?: ReadonlySet<string>;
  /** A `stored` file was accepted earlier, so its characters are not examined. */
  readonly origin?: Provenance;
}

type YamlOptions = Required<Omit<SourceOptions, 'isYaml'>>;

/** @throws {SourceSyntaxError} */
export function readSource(
  text: string,
  { isYaml, knownKeys = new Set(), origin = 'submitted' }: SourceOptions,
): SourceValue {
  if (!isYaml) return readJsonSource(text);
  try {
    // The library doesn't end a line at a lone CR, so one comment could swallow the whole file.
    return readYaml(text.replace(/\r(?!\n)/g, '\n'), { knownKeys, origin });
  } catch (error) {
    throw error instanceof SourceSyntaxError ? (noBreakSpaceIn(text) ?? error) : error;
  }
}

/**
 * Parses one YAML 1.2 document. Aliases, anchors and tags are rejected because they are usually
 * unquoted strings, such as `rpc_auth: *s3cret`. `%YAML 1.1`, in which `on` is true and `010` is
 * eight, is also rejected.
 */
function readYaml(text: string, options: YamlOptions): SourceValue {
  const { knownKeys } = options;
  const lines = new LineCounter();
  const document = parse(text, {
    lineCounter: lines,
    version: '1.2',
    schema: 'core',
    prettyErrors: false,
    // The library compares each key with all others, which takes seconds for a large map.
    uniqueKeys: false,
  });

  const [problem] = document.errors;
  if (problem !== undefined) throw describeYamlError(text, lines, problem, knownKeys);
  const declared = document.directives?.yaml;
  if (declared?.explicit === true && declared.version !== '1.2') {
    throw new SourceSyntaxError(
      `%YAML ${declared.version} is not supported: remove the line or write %YAML 1.2 (note that YAML 1.2 reads yes, no and 010 differently)`,
      // The library does not record the position of directives.
      { line: text.split('\n').findIndex((line) => line.startsWith('%YAML')) + 1, column: 1 },
    );
  }
  const { contents } = document;
  // A file with `---` and nothing else has an empty scalar.
  if (contents === null || contents.range?.[0] === contents.range?.[1]) {
    return { type: 'scalar', value: null, source: '', at: { line: 1, column: 1 } };
  }
  // A top-level scalar is either a line without a key or a comment in another language's syntax.
  const first = isScalar(contents) ? text.slice(contents.range?.[0]) : '';
  const typo = first.startsWith('//')
    ? 'comments must start with "#"'
    : separatorProblem(first, knownKeys);
  if (typo !== undefined) throw new SourceSyntaxError(typo, { line: 1, column: 1 });
  return new YamlReader(text, lines, options).value(contents, 0, 0);
}

function parse(text: string, options: ParseOptions & DocumentOptions & SchemaOptions) {
  try {
    return parseDocument(text, options);
  } catch (error) {
    // The library recurses for each level and can overflow the stack.
    if (!(error instanceof RangeError)) throw error;
    throw new SourceSyntaxError('nested too deeply', { line: 1, column: 1 });
  }
}

class YamlReader {
  readonly #text: string;
  readonly #lines: LineCounter;
  readonly #knownKeys: ReadonlySet<string>;
  readonly #origin: YamlOptions['origin'];

  constructor(text: string, lines: LineCounter, { knownKeys, origin }: YamlOptions) {
    this.#text = text;
    this.#lines = lines;
    this.#knownKeys = knownKeys;
    this.#origin = origin;
  }

  /** `keyOffset` is the offset of the key or list that contains the value. */
  value(node: unknown, depth: number, keyOffset: number): SourceValue {
    const [from, to] = (node as Node | null)?.range ?? [keyOffset, keyOffset];
    const at = this.#at(from);
    if (depth > depthLimit) throw new SourceSyntaxError('nested too deeply', at);
    this.#rejectIndicators(node, from);
    if (isSeq(node)) {
      const items = node.items.map((item) => this.value(item, depth + 1, from));
      return { type: 'list', items, at };
    }
    if (isMap(node)) {
      const entries = node.items.map((pair) => this.#entry(pair.key, pair.value, depth));
      this.#rejectDuplicates(entries);
      return { type: 'map', entries, at };
    }
    if (from === to) throw new SourceSyntaxError(this.#missing(keyOffset), this.#at(keyOffset));
    const { value, type } = node as Scalar<string | number | boolean | null>;
    const source = this.#text.slice(from, to);
    if (type === 'PLAIN') this.#rejectTypos(source, at);
    this.#rejectOddCharacters(node as Scalar);
    return { type: 'scalar', value, source, at };
  }

  #entry(node: unknown, value: unknown, depth: number): SourceEntry {
    const [from, to] = (node as Node | null)?.range ?? [0, 0];
    const at = this.#at(from);
    this.#rejectIndicators(node, from);
    if (!isScalar(node))
      throw new SourceSyntaxError(
        'a key must be a string: put a value that starts with "{" in quotes',
        at,
      );
    this.#rejectOddCharacters(node);
    // Use the key as written, so that `1.10:` is the key "1.10".
    const key = typeof node.value === 'string' ? node.value : this.#text.slice(from, to);
    return { key, at, value: this.value(value, depth + 1, from) };
  }

  /** Rejects what could not be decoded, and what comes along when text is copied from a web page. */
  #rejectOddCharacters({ range, type }: Scalar): void {
    if (this.#origin === 'stored') return;
    const [from = 0, to = 0] = range ?? [];
    const source = this.#text.slice(from, to);
    const odd = type === 'PLAIN' ? /[\ufffd\u200b\ufeff]|^\u00a0|\u00a0$/ : /\ufffd/;
    const found = odd.exec(source);
    if (found === null) return;
    const problem =
      encodingProblem(found[0]) ?? 'has an invisible character here: remove it, or use quotes';
    throw new SourceSyntaxError(`the line ${problem}`, this.#at(from + found.index));
  }

  #rejectDuplicates(entries: readonly SourceEntry[]): void {
    const seen = new Set<string>();
    for (const { key, at } of entries) {
      if (seen.has(key)) {
        throw new SourceSyntaxError(`${quoted(key, this.#knownKeys)} is set twice`, at);
      }
      seen.add(key);
    }
  }

  /** Rejects aliases, anchors and tags, which are usually just strings that lack quotes. */
  #rejectIndicators(node: unknown, offset: number): void {
    const { anchor, tag } = (node ?? {}) as { anchor?: string; tag?: string };
    const isSign = isAlias(node) || anchor !== undefined || tag !== undefined;
    if (!isSign) return;
    if (anchor !== undefined && (!isScalar(node) || this.#text.includes(`*${anchor}`))) {
      throw new SourceSyntaxError(
        'YAML anchors and aliases are not supported: remove the anchor, and repeat its value in place of each alias',
        this.#at(this.#text.lastIndexOf(`&${anchor}`, offset)),
      );
    }
    // The library's range starts after the anchor or tag.
    const before = isAlias(node) ? offset : indicatorAtEnd(this.#text.slice(0, offset));
    const sign = this.#text[before] ?? '';
    throw new SourceSyntaxError(
      `YAML reads "${sign}" here as the start of ${signs.get(sign)}: ${quoteIt}`,
      this.#at(before),
    );
  }

  /** Explains why a key or list item has no value. */
  #missing(offset: number): string {
    const [line = ''] = this.#text.slice(offset).split('\n', 1);
    if (/^[^"'#]*:\s+#/.test(line)) {
      return `the value is missing: YAML reads "#" as the start of a comment; ${quoteIt}`;
    }
    return (
      separatorProblem(line, this.#knownKeys) ?? 'the value is missing: add it, or remove the key'
    );
  }

  /** Rejects typos that YAML would accept as an unquoted string. */
  #rejectTypos(source: string, at: Position): void {
    if (/^[\u201c\u201d\u2018\u2019]/.test(source)) {
      throw new SourceSyntaxError('replace the curly quotes with straight quotes (")', at);
    }
    if (/\n[ \t]*- /.test(source)) {
      throw new SourceSyntaxError('the next line is indented too far for an item of this list', at);
    }
  }

  #at(offset: number): Position {
    const { line, col } = this.#lines.linePos(offset);
    return { line, column: col };
  }
}

/** Returns the offset of the anchor or tag in the last word, or else that of the last sign. */
function indicatorAtEnd(text: string): number {
  // Matching only from the start of a word keeps the time linear.
  const rest = /(?<!\S)[^\s&!]*([&!]\S*\s*)$/.exec(text)?.[1];
  if (rest !== undefined) return text.length - rest.length;
  return Math.max(text.lastIndexOf('&'), text.lastIndexOf('!'));
}

const signs: ReadonlyMap<string, string> = new Map([
  ['*', 'an alias'],
  ['&', 'an anchor'],
  ['!', 'a tag'],
]);
