// Replaces `dist/engine/thread/engine-program.js` with a module that has the engine's thread as one
// text.
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { engineProgramModule } from '../../tools/build/engine-program.mjs';

const pathOf = (file) => fileURLToPath(new URL(`./dist/engine/thread/${file}`, import.meta.url));

writeFileSync(pathOf('engine-program.js'), await engineProgramModule(pathOf('engine-thread.js')));
