// @module-tag ci
import type { StateCheckContext } from '@tserf/agent/experimental';
import { expect, test } from 'vitest';
import { StateCheck } from '../../../agent/src/state/state-check.js';
import push from '../../src/config-push/index.js';
import deploy from '../../src/deploy/index.js';
import { stateFormats } from './formats.js';

/** It is kept with a release, whose disk may hang, and only repairs of that release depend on it. */
const outsideDataDir = ['expectedFormat'];

test('"tserf config check" opens every record that a built-in plugin stores', async () => {
  const opened = new Set<unknown>();
  const check = new StateCheck();
  const context: StateCheckContext = {
    options: { apps: { shop: {} } },
    dir: '/nonexistent',
    stateFile(path, format) {
      opened.add(format);
      return check.open(`/nonexistent/${path}`, format);
    },
    stateDirectory(path, format) {
      opened.add(format);
      return check.openDirectory(`/nonexistent/${path}`, format);
    },
    verify: async () => undefined,
    refuse() {},
  };

  for (const plugin of [deploy, push]) await plugin.checkState?.(context);

  const unchecked = [...(await stateFormats())].flatMap(([name, format]) =>
    format.kind === 'record' && !opened.has(format) ? name : [],
  );
  expect(unchecked).toEqual(outsideDataDir);
}, 240_000);
