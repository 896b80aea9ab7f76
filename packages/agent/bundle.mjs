// Bundles each given program into one file of `dist/bundle`, because loading many modules slows down the start. Used for
// `tserf agent` and for the command line. Modules that are imported by `await import(…)` stay lazy: they run when they are imported.
import { rmSync } from 'node:fs';
import { resolve as absolute, basename } from 'node:path';
import { build } from 'esbuild';

const entryPoints = process.argv.slice(2);
const entryPaths = entryPoints.map((path) => absolute(path));

/** An `import` of a module of Node reads all its exports, which loads more modules: 15 others for `node:fs`. */
const builtinModules = {
  name: 'builtin-modules',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^node:/ }, ({ path, kind }) =>
      kind === 'import-statement' ? { path, namespace: 'builtin' } : undefined,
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

/** A program that another one imports stays in its own file. So each is read when it is needed, and all share its state. */
const otherPrograms = {
  name: 'other-programs',
  setup({ onResolve, resolve }) {
    onResolve({ filter: /^[.@]/ }, async ({ path, resolveDir, kind, pluginData }) => {
      if (kind === 'entry-point' || pluginData === 'found') return undefined;
      const { path: file } = await resolve(path, { resolveDir, kind, pluginData: 'found' });
      return entryPaths.includes(file)
        ? { path: `./${basename(file)}`, external: true }
        : undefined;
    });
  },
};

const outdir = 'dist/bundle';
rmSync(outdir, { recursive: true, force: true });
await build({
  entryPoints,
  // All in one folder: the agent starts the thread of a plugin by a path beside its own file.
  entryNames: '[name]',
  outdir,
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'node20.19',
  // Piscina starts its threads with a file beside its own.
  external: [
    'piscina',
    '@tserf/agent',
    '@tserf/aws-tools',
    '@tserf/dashboard',
    '@tserf/docker-tools',
    '@tserf/handlers',
    '@tserf/rollout',
    '@tserf/simulator',
  ],
  minifyWhitespace: true,
  logLevel: 'warning',
  plugins: [builtinModules, otherPrograms],
  // Some libraries are CommonJS and call `require`.
  banner: { js: 'const require = process.getBuiltinModule;' },
});
