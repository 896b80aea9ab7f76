// Bundles the package in the current directory into `dist/bundle`, because Node.js loads a few large modules much faster than hundreds
// of small ones. The entry points are the package's `exports`, plus the compiled files that are given as arguments.
//
// A process must hold one copy of each module, or memory is wasted and `instanceof` fails. So all entry points of a package are built
// together and share chunks, and no package contains code of another tserf package. What `await import(…)` loads is a chunk of its own.
import { readFileSync } from 'node:fs';
import { basename, dirname, relative } from 'node:path';
import { build } from 'esbuild';

const outdir = './dist/bundle';

/** An `import` of a built-in module reads all its exports, which loads more modules: 15 others for `node:fs`. */
const builtinModules = {
  name: 'builtin-modules',
  setup({ onResolve, onLoad }) {
    // The suffix gives each importer its own copy. A shared one would become a chunk.
    onResolve({ filter: /^node:/ }, ({ path, kind, importer }) =>
      kind === 'import-statement'
        ? { path, namespace: 'builtin', suffix: `?${relative('.', importer)}` }
        : undefined,
    );
    onLoad({ filter: /^/, namespace: 'builtin' }, ({ path }) => {
      const names = Object.keys(process.getBuiltinModule(path));
      const contents = `
        const builtin = /* @__PURE__ */ process.getBuiltinModule('${path}');
        export default builtin;
        ${names.map((name) => `export const ${name} = /* @__PURE__ */ Reflect.get(builtin, '${name}');`).join('\n')}`;
      return { contents };
    });
  },
};

const programs = process.argv.slice(2).map((path) => ({ in: path, out: basename(path, '.js') }));

await build({
  entryPoints: [...exportedModules(), ...programs],
  // All files are in one directory: the agent finds the program of a plugin's thread beside its own file.
  outdir,
  bundle: true,
  splitting: true,
  platform: 'node',
  format: 'esm',
  target: 'node20.19',
  // Piscina starts its threads with a file beside its own. RE2JS is one file already.
  external: ['@tserf/*', 'piscina', 're2js'],
  logLevel: 'warning',
  plugins: [builtinModules],
  // Some libraries are CommonJS and call `require`.
  banner: { js: 'const require = process.getBuiltinModule;' },
});

/** The compiled module of an export is beside its type declarations. */
function exportedModules() {
  const { name, exports } = JSON.parse(readFileSync('package.json', 'utf8'));
  return Object.entries(exports)
    .filter(([, target]) => target.types !== undefined)
    .map(([subpath, { types, default: file }]) => {
      if (dirname(file) !== outdir)
        throw new Error(
          `In the exports of ${name}, "default" of "${subpath}" must be a file directly in ${outdir}, such as ${outdir}/${basename(subpath)}.js`,
        );
      return { in: types.replace(/\.d\.ts$/, '.js'), out: basename(file, '.js') };
    });
}
