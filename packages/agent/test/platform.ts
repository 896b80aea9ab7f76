import { afterEach, beforeEach } from 'vitest';

/** Sets `process.platform` during each test of the enclosing file or `describe`. */
export function pretendPlatform(platform: NodeJS.Platform): void {
  const { platform: own } = process;
  beforeEach(() => void Object.defineProperty(process, 'platform', { value: platform }));
  afterEach(() => void Object.defineProperty(process, 'platform', { value: own }));
}
