// Runs before each build. The compiler keeps the output of deleted sources, and Nx would cache it.
import { rmSync } from 'node:fs';

rmSync('dist', { recursive: true, force: true });
