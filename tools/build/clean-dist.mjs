// Runs before each build. Otherwise, the output of deleted sources would remain, and Nx would cache
// it.
import { rmSync } from 'node:fs';

rmSync('dist', { recursive: true, force: true });
