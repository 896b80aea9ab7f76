// Bundles the package in the current directory into `dist/bundle`, because Node.js loads a few
// large modules much faster than hundreds of small ones. The entry points are the package's
// `exports`, plus any compiled files passed as arguments.
//
// A process must load each module only once, or memory is wasted and `instanceof` breaks. All entry
// points of a package are therefore built together and share chunks, and no bundle inlines another
// tserf package. Each dynamic import becomes a separate chunk.
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, relative } from 'node:path';
import { build } from 'esbuild';

const outdir = './dist/bundle';
const { name, exports } = JSON.parse(readFileSync('package.json', 'utf8'));

const common = {
  bundle: true,
  platform: 'node',
  target: 'node26',
  // Piscina loads its worker script relative to its own file. RE2JS is already a single file.
  external: ['@tserf/*', 'piscina', 're2js'],
  logLevel: 'warning',
};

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
  ...common,
  entryPoints: [...exportedModules(), ...programs],
  // The output is flat, because the agent looks for the plugin worker's script next to its own
  // file.
  outdir,
  splitting: true,
  format: 'esm',
  plugins: [builtinModules],
  // Some libraries are CommonJS and call `require`.
  banner: { js: 'const require = process.getBuiltinModule;' },
});

if (exports['.']?.require !== undefined) await buildCommonJs(exports['.']);

/**
 * Builds a copy of the main entry point for loaders that can't `require` an ES module, such as
 * Jest's. Node.js and bundlers match the conditions `module-sync` and `module` first, so they load
 * the ES module for both `import` and `require`.
 */
async function buildCommonJs({ types, require: target }) {
  await build({
    ...common,
    entryPoints: [compiledModule(types)],
    outfile: target.default,
    format: 'cjs',
    // The client's only import from another package has no such copy, and no state.
    external: common.external.filter((pattern) => pattern !== '@tserf/*'),
    // Jest supports `import()` only with an experimental flag.
    supported: { 'dynamic-import': false },
  });
  // Both formats share their declarations, so that each class is one type.
  const lines = [
    '// @ts-ignore With `module: node16`, TypeScript assumes that this line runs.',
    `export * from './${basename(compiledModule(types))}';`,
  ];
  writeFileSync(target.types, `${lines.join('\n')}\n`);
}

/** Each export's compiled module is next to its type declarations. */
function compiledModule(types) {
  return types.replace(/\.d\.ts$/, '.js');
}

/** Lists the entry points. */
function exportedModules() {
  return Object.entries(exports)
    .filter(([, target]) => target.types !== undefined)
    .map(([subpath, { types, default: file }]) => {
      if (dirname(file) !== outdir)
        throw new Error(
          `In the exports of ${name}, "default" of "${subpath}" must be a file directly in ${outdir}, such as ${outdir}/${basename(subpath)}.js`,
        );
      return { in: compiledModule(types), out: basename(file, '.js') };
    });
}
