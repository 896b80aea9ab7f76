import * as fc from 'fast-check';

// Only the nightly run tries new inputs, so that a change never fails on an unrelated finding.
if (!process.env['TSERF_RANDOM_INPUTS']) fc.configureGlobal({ seed: 1 });
