// Renders docs/images/demo.svg from a real `npm start`, in which a crashed agent misses a deploy.
// Requires util-linux's `script` to provide a pseudo-terminal. Run `node tools/docs/picture.mjs`.
import { spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import headless from '@xterm/headless';
import { root } from '../build/setup.mjs';

const columns = 80;
const rows = 24;
const cell = { width: 8.4, height: 18 };
const margin = 16;
const background = '#1b1f27';
const foreground = '#d7dae0';
const palette = [
  '#3b4048',
  '#e06c75',
  '#98c379',
  '#e5c07b',
  '#61afef',
  '#c678dd',
  '#56b6c2',
  '#d7dae0',
  '#7f8696',
  '#ff7b86',
  '#b5e890',
  '#ffd68a',
  '#7fc1ff',
  '#dd92f0',
  '#6fd3e0',
  '#ffffff',
];

const terminal = new headless.Terminal({ cols: columns, rows, allowProposedApi: true });
const session = spawn(
  'script',
  ['-qfc', `stty cols ${columns} rows ${rows}; exec npm start`, '/dev/null'],
  {
    cwd: root,
    env: { ...process.env, TERM: 'xterm-256color', COLORTERM: '', NO_COLOR: undefined },
  },
);
let output = '';
session.stdout.on('data', (bytes) => {
  output += bytes;
  terminal.write(bytes);
});

await press('', 'Press 3 to crash');
await press('p', 'Welcome!');
await sleep(5_000);
await press('3d', 'will catch up');
await sleep(1_000);
const picture = draw();
session.stdin.write('\x03');
await Promise.race([new Promise((resolve) => session.once('exit', resolve)), sleep(5_000)]);
session.kill();

const file = join(root, 'docs', 'images', 'demo.svg');
mkdirSync(dirname(file), { recursive: true });
writeFileSync(file, picture);
console.log(`wrote ${file}`);

async function press(keys, expected) {
  session.stdin.write(keys);
  while (!output.includes(expected)) await sleep(100);
}

function draw() {
  const width = Math.ceil(columns * cell.width + 2 * margin);
  const height = rows * cell.height + 2 * margin;
  const lines = Array.from({ length: rows }, (_, row) => drawLine(row)).filter(Boolean);
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" role="img" aria-label="npm start">
<rect width="${width}" height="${height}" rx="8" fill="${background}"/>
<g font-family="ui-monospace, Menlo, Consolas, 'DejaVu Sans Mono', monospace" font-size="14" fill="${foreground}" xml:space="preserve">
${lines.join('\n')}
</g>
</svg>
`;
}

/**
 * Emits one `<text>` per run of identically styled cells, positioned by column so that any
 * monospace font fits.
 */
function drawLine(row) {
  const line = terminal.buffer.active.getLine(terminal.buffer.active.viewportY + row);
  const runs = [];
  for (let column = 0; column < columns; column++) {
    const at = line?.getCell(column);
    if (at === undefined || at.getWidth() === 0) continue;
    const style = styleOf(at);
    const text = at.getChars() || ' ';
    const last = runs.at(-1);
    if (last?.style === style) last.text += text;
    else runs.push({ column, style, text });
  }
  const y = margin + row * cell.height + 13;
  return runs
    .filter(({ text }) => text.trim() !== '')
    .map(({ column, style, text }) => {
      const start = column + text.length - text.trimStart().length;
      const shown = escapeXml(text.trim());
      const length = (text.trim().length * cell.width).toFixed(1);
      return `<text x="${(margin + start * cell.width).toFixed(1)}" y="${y}" textLength="${length}"${style}>${shown}</text>`;
    })
    .join('');
}

function styleOf(at) {
  const color = at.isFgPalette() ? palette[at.getFgColor()] : undefined;
  return [
    color && ` fill="${color}"`,
    at.isBold() && ' font-weight="bold"',
    at.isDim() && ' opacity="0.6"',
  ]
    .filter(Boolean)
    .join('');
}

function escapeXml(text) {
  return text
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll(' ', '\u00a0');
}
