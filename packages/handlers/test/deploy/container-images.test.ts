import { expect, test } from 'vitest';
import type { Docker } from '../../src/deploy/container/docker.js';
import { type ImageRecords, Images } from '../../src/deploy/container/images.js';

test("Podman's pull, which prints only the image's ID, is named as the cause", async () => {
  const podman = { run: async () => `${'a'.repeat(64)}\n` } as unknown as Docker;
  const release = { version: '1', location: { runtime: 'container', image: 'shop' } } as const;

  const found = new Images(podman, {} as ImageRecords).lookUp(
    release,
    new AbortController().signal,
  );

  await expect(found).rejects.toThrow("if 'docker' is Podman");
});
