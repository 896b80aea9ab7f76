// Finds import cycles between files and between directories. Biome's rule ignores both type imports
// and directories.
import { dirname } from 'node:path';
import { targetOf } from './source.mjs';

/** @param sources The parsed modules in the `src/` directories of all packages. */
export function cycleProblems(sources) {
  const imports = importsBetween(sources);
  const fileCycles = cyclesOf(imports).map(
    ({ nodes }) => `these files import each other, type imports included: ${nodes.join(', ')}`,
  );
  return [...fileCycles, ...cyclesOf(imports.flatMap(betweenSiblings)).flatMap(directoryCycle)];
}

function importsBetween(sources) {
  const files = new Set(sources.map(({ file }) => file));
  return sources.flatMap(({ file, imports }) =>
    imports.flatMap(({ specifier, line }) => {
      const stem = targetOf(file, specifier)?.replace(/\.js$/, '');
      const to = [`${stem}.ts`, `${stem}.tsx`].find((path) => files.has(path));
      return to === undefined ? [] : [{ from: file, to, text: `${file}:${line} imports ${to}` }];
    }),
  );
}

/**
 * Converts an import between two files into an edge between children of their closest common
 * directory. Each subdirectory and each file there is a separate node, so one file can import from
 * the subdirectories while another file is imported by them.
 */
function betweenSiblings(edge) {
  const from = edge.from.split('/');
  const to = edge.to.split('/');
  const depth = from.findIndex((step, index) => step !== to[index]) + 1;
  const nodeOf = (steps) => steps.slice(0, depth).join('/') + (depth < steps.length ? '/' : '');
  return depth === 0 ? [] : [{ ...edge, from: nodeOf(from), to: nodeOf(to) }];
}

/**
 * Reports the imports that go against the dominant direction, since they are the most likely cause
 * of the cycle.
 */
function directoryCycle({ nodes, edges }) {
  if (!nodes.some((node) => node.endsWith('/'))) return [];
  const directions = new Map();
  for (const edge of edges) {
    const key = `${edge.from} ${edge.to}`;
    directions.set(key, [...(directions.get(key) ?? []), edge]);
  }
  // Greedily keep the most common directions that don't form a cycle.
  const kept = [];
  const offending = [];
  for (const group of [...directions.values()].sort((a, b) => b.length - a.length)) {
    if (cyclesOf([...kept, group[0]]).length === 0) kept.push(group[0]);
    else offending.push(...group.map(({ text }) => `\n  ${text}`));
  }
  const parent = `${dirname(nodes[0])}/`;
  const names = nodes.map((node) => node.slice(parent.length)).join(', ');
  return [`in ${parent}, these import each other: ${names}${offending.join('')}`];
}

/** Finds the strongly connected components with more than one node, using Tarjan's algorithm. */
function cyclesOf(edges) {
  const successors = new Map();
  for (const { from, to } of edges) successors.set(from, [...(successors.get(from) ?? []), to]);
  const numbers = new Map();
  const lowest = new Map();
  const stack = [];
  const components = [];
  const visit = (node) => {
    numbers.set(node, numbers.size);
    lowest.set(node, numbers.get(node));
    stack.push(node);
    for (const next of successors.get(node) ?? []) {
      if (!numbers.has(next)) visit(next);
      if (stack.includes(next)) lowest.set(node, Math.min(lowest.get(node), lowest.get(next)));
    }
    if (lowest.get(node) === numbers.get(node)) components.push(stack.splice(stack.indexOf(node)));
  };
  for (const node of successors.keys()) if (!numbers.has(node)) visit(node);
  return components
    .filter((nodes) => nodes.length > 1)
    .map((nodes) => ({
      nodes: nodes.sort(),
      edges: edges.filter(({ from, to }) => nodes.includes(from) && nodes.includes(to)),
    }));
}
