import { setTimeout as pause } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import * as z from 'zod';
import * as schemas from '../src/http.js';

test('an unused schema is garbage-collected', async () => {
  setFlagsFromString('--expose-gc');
  // zod keeps its first object schema for ever.
  z.object({});
  const built = Object.values(schemas).map((schema) => new WeakRef(schema()));

  await pause();
  runInNewContext('gc')();

  expect(built.filter((schema) => schema.deref())).toHaveLength(0);
});
