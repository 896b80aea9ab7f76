// Generates the API reference in `api`, one page for each public entry point, from the built
// declaration files. TypeDoc needs TypeScript 6, which is why this directory has its own.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { Application, Converter, TSConfigReader } from 'typedoc';
import { entryPoints } from '../../tools/build/entry-points.mjs';

/** The import specifier of each declaration file. */
const specifiers = new Map(
  entryPoints()
    .filter(({ stability }) => stability !== 'internal')
    .map(({ types, specifier }) => [types, specifier]),
);
const out = join(import.meta.dirname, 'api');

const app = await Application.bootstrapWithPlugins(
  {
    entryPoints: [...specifiers.keys()].map((file) => file.replaceAll('\\', '/')),
    tsconfig: join(import.meta.dirname, 'tsconfig.api.json'),
    name: 'Overview',
    plugin: ['typedoc-plugin-markdown'],
    out,
    readme: 'none',
    router: 'module',
    flattenOutputFiles: true,
    disableSources: true,
    skipErrorChecking: true,
    excludeExternals: true,
    excludePrivate: true,
    hidePageHeader: true,
    hideBreadcrumbs: true,
    useCodeBlocks: true,
    useHTMLEncodedBrackets: true,
    sanitizeComments: true,
    expandParameters: true,
    parametersFormat: 'table',
    interfacePropertiesFormat: 'table',
    classPropertiesFormat: 'table',
    typeAliasPropertiesFormat: 'table',
    typeDeclarationFormat: 'table',
    tableColumnSettings: { hideModifiers: true, hideInherited: true, hideOverrides: true },
    validation: { notExported: false },
    logLevel: 'Warn',
  },
  [new TSConfigReader()],
);
app.converter.on(Converter.EVENT_CREATE_DECLARATION, (context, reflection) => {
  const [declaration] = context.getSymbolFromReflection(reflection)?.declarations ?? [];
  if (reflection.parent !== context.project || declaration === undefined) return;
  reflection.name = specifiers.get(join(declaration.getSourceFile().fileName));
});

const project = await app.convert();
if (project === undefined) process.exit(1);
app.validate(project);
rmSync(out, { recursive: true, force: true });
await app.generateOutputs(project);
if (app.logger.hasErrors() || app.logger.hasWarnings()) process.exit(1);
