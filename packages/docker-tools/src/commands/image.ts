import { bool, commandTable, defineCommandGroup, list, text } from '@tserf/command';
import { findPackage } from '../image/installed-packages.js';
import { buildOwnImage } from '../image/own-image.js';
import { defineEngineCommand, requireCliDir } from './common/engine.js';

const build = defineEngineCommand({
  usage: 'docker image build -tserf [options] [-plugins package ...]',
  description: [
    'Builds an image of this version of tserf from its own files, and prints its name. "tserf docker cluster up" does the same when the image is missing.',
    'Without -tserf, -plugins or -base, the command is forwarded to docker; see "docker image build --help".',
  ],
  flags: {
    tserf: bool('Build an image of tserf. -plugins and -base imply it.', false),
    plugins: list(
      'PACKAGE',
      'Plugin packages to include, such as -plugins a b. They must be installed locally.',
    ),
    base: text(
      'IMAGE',
      "The base image. It needs Node.js and either Alpine's apk or tini. Default: node:26-alpine.",
    ),
    t: list('NAME', 'A name for the image. Default: tserf:VERSION.'),
  },
  examples: [
    ['tserf docker image build -plugins=@acme/pager', 'Add a plugin to the default image.'],
    ['tserf docker image build -base=registry.example/node:26-alpine', 'Use a private registry.'],
  ],
  async run(context, { engine, signal }) {
    const { args, flags, io } = context;
    const image = await buildOwnImage(engine, {
      tserf: requireCliDir(context),
      plugins: [...flags.plugins, ...args].map((name) => findPackage(process.cwd(), name)),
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
    'Builds the default image for clusters. All other commands, such as "ls" and "push", are forwarded to "docker image"; "docker image -h" lists them.',
  commands: commandTable({ build: ['Builds a tserf image (with -tserf)', async () => build] }),
});
