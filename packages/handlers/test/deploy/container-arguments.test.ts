import { expect, test } from 'vitest';
import { appNameSchema } from '../../src/deploy/app/names.js';
import {
  commandWords,
  isVolumeOf,
  oneOffOptions,
  splitEnvironment,
  volumeOption,
} from '../../src/deploy/container/arguments.js';

test('a one-off container keeps the network and mounts, but no option that routes traffic to it', () => {
  const given =
    '-p 80:80 --network db -p81:81 --publish=82:82 --publish 83:83 -P --publish-all -itp 84:84 --ip 10.0.0.2 --ipc host --network-alias shop -l traefik.enable=true --link db -v /srv:/srv --privileged';

  expect(oneOffOptions(given.split(' ')).join(' ')).toBe(
    '--network db --ipc host --link db -v /srv:/srv --privileged',
  );
});

test('only a line with shell syntax needs a shell in the image', () => {
  expect(commandWords('bin/shop migrate --to=head\n')).toEqual([
    'bin/shop',
    'migrate',
    '--to=head',
  ]);
  for (const line of ['a && b', 'psql $URL', 'A=1 b', 'a\nb'])
    expect(commandWords(line)).toEqual(['/bin/sh', '-c', line]);
});

test('a variable reaches the Docker client only if it is multiline, and cannot control it', () => {
  expect(splitEnvironment({ PATH: '/app/bin', SSH_KEY: 'a\nb' })).toEqual({
    file: 'PATH=/app/bin\n',
    inherited: { SSH_KEY: 'a\nb' },
  });
  for (const name of ['LD_PRELOAD', 'DOCKER_HOST', 'PATH', 'https_proxy'])
    expect(() => splitEnvironment({ [name]: '/tmp/evil \n' })).toThrow('must be a single line');
});

test("an image's VOLUME can neither choose its mount options nor another app's volume", () => {
  const sourceOf = (app: string, path: string) =>
    /source=([^,]+)/.exec(volumeOption(app, path))?.[1];

  expect(volumeOption('shop', '/a",type=bind,source=/')).toContain(
    ',"target=/a"",type=bind,source=/",',
  );
  // An image can try paths until the hash matches, so the rest of the name must differ.
  const stemOf = (app: string, path: string) => sourceOf(app, path)?.replace(/[0-9a-f]+$/, '');
  for (const other of ['shop-db', 'shop.db', 'shop_db'])
    for (const path of ['/db/data', '/db.data', '/.db/data', '/-db.data'])
      expect(stemOf('shop', path)).not.toBe(stemOf(other, '/data'));
});

test("an app cannot have the name of another app's temporary container", () => {
  expect(() => appNameSchema.parse('shop.tserf-next')).toThrow('reserved');
});

test("a volume's name says which app it belongs to", () => {
  const apps = ['shop', 'shop.db', 'shop-db'];
  for (const app of apps) {
    const [, volume = ''] = /source=([^,]+)/.exec(volumeOption(app, '/db.data')) ?? [];
    expect(apps.filter((each) => isVolumeOf(each, volume))).toEqual([app]);
  }
});
