// Runs the CLI from source, without a build. See CONTRIBUTING.md for usage.
import { runProcess } from '../../packages/cli/src/main/process.ts';

await runProcess();
