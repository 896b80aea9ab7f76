import { commandTable, defineCommandGroup, showValue, text, toJson } from '@tserf/command';
import { alignColumns } from '@tserf/command/experimental';
import { defineAwsCommand } from './common/client.js';
import { defineList } from './common/list.js';

const amiLs = defineList({
  usage: 'aws ami ls [options]',
  description: 'Lists machine images, newest first.',
  flags: {
    owner: text('ACCOUNT', 'An account ID, self or amazon.', 'self'),
    name: text('PATTERN', 'Only list images whose name matches this pattern (* is a wildcard).'),
    arch: text('NAME', 'x86_64 or arm64.', undefined, ['x86_64', 'arm64']),
  },
  examples: [
    [
      "tserf aws ami ls -owner=099720109477 -arch=arm64 -name='ubuntu/images/hvm-ssd-gp3/ubuntu-noble-*'",
      'List Ubuntu 24.04 images.',
    ],
  ],
  read: ({ tools, aws, signal }, { owner, name, arch: architecture }) =>
    tools.listImages(aws, { owner, name, architecture }, signal),
  titles: ['IMAGE', 'CREATED', 'ARCH', 'NAME'],
  row: ({ id, createdAt, architecture, name }) => [id, createdAt.slice(0, 10), architecture, name],
});

const amiShow = defineAwsCommand({
  usage: 'aws ami show [options] image',
  description: 'Shows one image.',
  async run({ args: [id = ''] }, { tools, aws, signal }) {
    const json = toJson(await tools.findImage(aws, id, signal));
    const rows = Object.entries(json ?? {}).map(([key, value]) => [
      key.replaceAll('_', ' '),
      showValue(String(value ?? '-')),
    ]);
    return { text: alignColumns(rows), json };
  },
});

export const command = defineCommandGroup({
  name: 'aws ami',
  description: 'Shows Amazon Machine Images (AMIs). Images are specific to a region.',
  commands: commandTable({
    ls: ['Lists images', async () => amiLs],
    show: ['Shows one image', async () => amiShow],
  }),
});
