import { defineProtocol } from '@tserf/client';
import { expectTypeOf, test } from 'vitest';
import { z } from 'zod';
import { defineHandler } from '../../src/plugins/define-handler.js';

test('a plugin needs no type annotations, and the names of events are checked', () => {
  defineHandler({
    name: 'counter',
    options: z.object({ first: z.int().default(1) }),
    on: ['user:deploy', 'member-join'],
    setup: async ({ options }) => ({
      onUser: ({ text }) => void expectTypeOf(text).toBeString(),
      onMembers: ({ members }) =>
        void expectTypeOf(members[0]?.name).toEqualTypeOf<string | undefined>(),
      onQuery: (_query, context) => context.options.first.toFixed(),
      reconfigure: (_context, before) => void expectTypeOf(before).toEqualTypeOf(options),
    }),
  });
  // @ts-expect-error: it is called member-join
  defineHandler({ name: 'greeter', on: ['member-joined'], onMembers() {} });
  // @ts-expect-error: it is called onUser
  defineHandler({ name: 'greeter', onUsr() {} });
});

test('setup must return a function with the right types for each declared call', () => {
  const protocol = defineProtocol({
    plugin: 'backup',
    queries: {
      run: {
        permission: 'plugin',
        input: z.object({ tries: z.int().default(1) }),
        output: z.array(z.string()),
      },
    },
  });
  const name = 'backup';
  defineHandler({
    name,
    protocol,
    setup: async () => ({
      queries: {
        run(input, { signer }) {
          expectTypeOf(input).toEqualTypeOf<{ tries: number }>();
          return [signer ?? ''] as const;
        },
      },
    }),
  });
  // @ts-expect-error: run is missing
  defineHandler({ name, protocol, setup: () => ({ queries: {} }) });
  // @ts-expect-error: run returns strings
  defineHandler({ name, protocol, setup: () => ({ queries: { run: () => [1] } }) });
});
