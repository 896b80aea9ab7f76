import { bool, commandTable, defineCommandGroup, list, text } from '@tserf/command';
import { defineEngineCommand, requireCliDir } from './common/engine.js';

const build = defineEngineCommand({
  usage: 'docker image build -tserf [options] [-plugins package ...]',
  description: [
    'Builds an image of this version of tserf from its own files, and prints its name. "tserf docker cluster up" does the same when the image is missing.',
    'Without -tserf, -plugins and -base, the command is passed on to docker: "docker image build --help" explains it.',
  ],
  flags: {
    tserf: bool('Build an image of tserf. -plugins and -base imply it.', false),
    plugins: list(
      'PACKAGE',
      'Packages with plugins for the image, such as -plugins a b. They must be installed here.',
    ),
    base: text(
      'IMAGE',
      "An image with Node.js. It needs Alpine's apk, or tini. Default: node:24-alpine.",
    ),
    t: list('NAME', 'A name for the image. Default: tserf:VERSION.'),
  },
  examples: [
    ['tserf docker image build -plugins=@acme/pager', 'Let all clusters have a plugin.'],
    ['tserf docker image build -base=registry.example/node:24-alpine', 'Use a private registry.'],
  ],
  async run(context, { tools, engine, signal }) {
    const { args, flags, io } = context;
    const image = await tools.buildOwnImage(engine, {
      tserf: requireCliDir(context),
      plugins: [...flags.plugins, ...args].map((name) => tools.findPackage(process.cwd(), name)),
      base: flags.base,
      names: flags.t,
      signal,
      onOutput: (bytes) => io.stderr.write(bytes),
    });
    return { text: image, json: { image } };
  },
});

export const command = defineCommandGroup({
  name: 'docker image',
  description:
    'Builds the image that clusters use unless they are told another. All other commands, such as "ls" and "push", are passed on to "docker image"; "docker image -h" lists them.',
  commands: commandTable({ build: ['With -tserf: builds an image of tserf', async () => build] }),
});
