// Bundles the page into dist/page. Each file also gets a gzipped copy, so that the server doesn't
// have to compress anything.
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';

rmSync('dist/page', { recursive: true, force: true });
await build({
  entryPoints: [
    'src/page/index.html',
    'src/page/icon*.svg',
    'src/page/page.tsx',
    'src/page/page.css',
  ],
  loader: { '.html': 'copy', '.svg': 'copy' },
  outdir: 'dist/page',
  bundle: true,
  minify: true,
  target: 'es2023',
  logLevel: 'warning',
});
for (const name of readdirSync('dist/page')) {
  writeFileSync(`dist/page/${name}.gz`, gzipSync(readFileSync(`dist/page/${name}`), { level: 9 }));
}

// These libraries are bundled into the page, so their licenses must ship with it.
const licenses = ['preact', '@preact/signals'].map((name) => {
  const file = new URL('../LICENSE', import.meta.resolve(name));
  return `${name}\n\n${readFileSync(file, 'utf8')}`;
});
writeFileSync('dist/page/LICENSES.txt', licenses.join('\n'));
