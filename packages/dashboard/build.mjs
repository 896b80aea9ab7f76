// Builds the files that the agent serves. Each also gets a compressed copy, so that the agent compresses nothing.
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';

rmSync('dist', { recursive: true, force: true });
await build({
  entryPoints: ['src/index.html', 'src/icon.svg', 'src/page.tsx', 'src/page.css'],
  loader: { '.html': 'copy', '.svg': 'copy' },
  outdir: 'dist',
  bundle: true,
  minify: true,
  target: 'es2023',
  logLevel: 'warning',
});
for (const name of readdirSync('dist')) {
  writeFileSync(`dist/${name}.gz`, gzipSync(readFileSync(`dist/${name}`), { level: 9 }));
}

// The page contains these libraries, so it ships their licences.
const licences = ['preact', '@preact/signals'].map((name) => {
  const file = new URL('../LICENSE', import.meta.resolve(name));
  return `${name}\n\n${readFileSync(file, 'utf8')}`;
});
writeFileSync('dist/LICENSES.txt', licences.join('\n'));
