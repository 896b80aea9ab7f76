// @module-tag nightly
// @module-tag needs/debian-servers
import { expect, onTestFinished, test } from 'vitest';
import { shop, useAppServer } from './app-server.ts';

const { sh, deploy } = useAppServer();

const idle = 'exec sleep infinity';

// Even without a shell, a login forwards sockets, and starts the units in ~/.config/systemd.
test('an app cannot leave its sandbox by logging in with a key from its home directory', async () => {
  await sh('apt-get install -y openssh-server; systemctl start ssh');
  await deploy({
    run: idle,
    migrate: `mkdir ~tserf-app-shop/.ssh; cd ~/.ssh
      ssh-keygen -q -t ed25519 -N '' -f id_ed25519; cp id_ed25519.pub authorized_keys`,
  });

  const login = sh('tserf run shop -- ssh -n -o StrictHostKeyChecking=no 127.0.0.1 true');

  await expect(login).rejects.toThrow('Permission denied');
  expect(await sh('ls -A ~tserf-app-shop')).toBe('');
});

test('a verification whose comparison is killed does not pass', async () => {
  const version = await deploy({ run: idle }, { file: 'intact' });
  await sh(`echo damaged > ${shop}/releases/${version}/file`);
  await alwaysKill('comm');

  await expect(sh('tserf deploy status -verify shop')).rejects.toThrow('verifying the release');
});

test('a release whose hashing is killed is not installed', async () => {
  await alwaysKill('b2sum');

  await expect(deploy({ run: idle })).rejects.toThrow('syncing the release');
});

/** Stands in for a running app that guesses the process ID. The shell doesn't report SIGINT. */
async function alwaysKill(program: string): Promise<void> {
  const path = `/usr/local/bin/${program}`;
  await sh(`printf '#!/bin/sh\\nkill -INT $$\\n' > ${path}; chmod 755 ${path}`);
  onTestFinished(async () => void (await sh(`rm ${path}`)));
}
