import fc from 'fast-check';
import { isNightly } from './suites.mjs';

// Only the nightly run tries new inputs, so that a change never fails on an unrelated finding.
if (!isNightly) fc.configureGlobal({ seed: 1 });
