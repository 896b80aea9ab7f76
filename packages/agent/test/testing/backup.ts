import { defineHandler, defineProtocol, z } from '../../src/plugin.js';

const volume = z.object({ volume: z.string().default('db') });

export const protocol = defineProtocol({
  plugin: 'backup',
  requests: {
    census: { permission: 'read', input: z.object({}), output: z.array(z.string()) },
    wipe: { permission: 'plugin', input: z.object({ command: z.string() }), output: z.string() },
  },
  queries: {
    run: {
      permission: 'plugin',
      input: volume,
      output: z.string(),
      signed: { action: 'backup', resource: (input) => input.volume },
    },
    label: { permission: 'member', input: z.object({}), output: z.string() },
    broken: { permission: 'member', input: volume },
  },
});

/** Uses each part of the plugin API that the test kit must support. */
export const backup = defineHandler({
  name: 'backup',
  protocol,
  takesSignedCommands: { roles: ['backup.*'] },
  options: z.strictObject({ label: z.string().default('none') }),
  setup: ({ options, operators, ask, timeline, services, count, gauge }) => ({
    requests: {
      async census() {
        const lines: string[] = [];
        for await (const reply of ask(protocol.queries.label, {}))
          lines.push(`${reply.from}: ${reply.status === 'ok' ? reply.output : reply.code}`);
        return lines.sort();
      },
      async wipe({ command }) {
        const verdict = await operators?.accept(command, { action: 'wipe', resource: '' });
        return verdict?.refusal ?? `wiped by ${verdict?.signer}`;
      },
    },
    queries: {
      run({ volume }, { signer, bytes }) {
        if (volume === 'missing') throw new Error('no such volume');
        timeline({ title: `Backed up ${volume}`, by: signer });
        count('runs');
        gauge('size_bytes', bytes.length);
        return `${volume} by ${signer}`;
      },
      label: () => options.label,
      broken: ({ volume }) => services.report(volume, { problem: 'disk error' }),
    },
  }),
});
