// Bundles the package in the current directory into `dist/bundle`, because Node.js loads a few
// large modules much faster than hundreds of small ones. The entry points are the package's
// `exports`, plus any compiled files passed as arguments.
//
// A process must load each module only once, or memory is wasted and `instanceof` breaks. All entry
// points of a package are therefore built together and share chunks, and no bundle inlines another
// tserf package. Each dynamic import becomes a separate chunk.
import { readFileSync } from 'node:fs';
import { basename, dirname, relative } from 'node:path';
import { build } from 'esbuild';

const outdir = './dist/bundle';

/**
 * Importing a built-in module evaluates all of its exports, which loads additional modules (15 for
 * `node:fs`). This plugin avoids that.
 */
const builtinModules = {
  name: 'builtin-modules',
  setup({ onResolve, onLoad }) {
    // The suffix gives each importer its own copy of the module. Otherwise, esbuild would emit the
    // shared module as a separate chunk.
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
  // The output is flat, because the agent looks for the plugin worker's script next to its own
  // file.
  outdir,
  bundle: true,
  splitting: true,
  platform: 'node',
  format: 'esm',
  target: 'node20.19',
  // Piscina loads its worker script relative to its own file. RE2JS is already a single file.
  external: ['@tserf/*', 'piscina', 're2js'],
  logLevel: 'warning',
  plugins: [builtinModules],
  // Some libraries are CommonJS and call `require`.
  banner: { js: 'const require = process.getBuiltinModule;' },
});

/** Lists the entry points. Each export's compiled module is next to its type declarations. */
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
