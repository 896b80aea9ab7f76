import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { maskerOf } from '../../src/deploy/app/masker.js';
import { Masking } from '../../src/deploy/app/masking.js';

const masked = (setting: string) => {
  const [name = '', value = ''] = setting.split('=');
  return maskerOf([[name, value]])(`is ${value}.`);
};

test.each([
  'PORT=8000',
  'DB_PORT=5432',
  'DEBUG=False',
  'AUTH_ENABLED=true',
  'RAILS_ENV=production',
  'HOST=0.0.0.0',
])('%s is not masked', (setting) => {
  expect(masked(setting)).not.toContain('*');
});

test.each([
  'PIN=8000',
  'DOOR=1234',
  'PASSPORT=1234',
  'DB_PASSWORD=true',
  'ADMIN=production',
  'DB_PASS=test',
  'APP_ENV=hunter2',
])('%s is masked', (setting) => {
  expect(masked(setting)).toBe('is ***.');
});

test('nothing is left of secrets that overlap, are long, or have lost their trailing space', () => {
  const long = Array.from({ length: 300 }, (_, index) => index).join();
  const mask = maskerOf(Object.entries({ A: 'abcdef', B: 'defghi', C: long, D: 'hunter2 ' }));

  expect(mask(`abcdefghi ${long} hunter2`)).toBe('*** *** ***');
});

test('a secret is masked wherever the journal splits its line', async () => {
  const secret = Buffer.from('pässwörd');
  const masking = new Masking(async () => [{ KEY: secret.toString() }]);
  const filler = '.'.repeat(48_000);
  for (let cut = 1; cut < secret.length; cut += 1) {
    const log = [
      { process: 'web', text: `${filler}${secret.subarray(0, cut)}` },
      { process: 'worker', text: 'done, up' },
      { process: 'web', text: `${secret.subarray(cut)}!` },
    ];
    const texts: string[] = [];
    for await (const { text } of masking.lines(Readable.from(log)))
      texts.push(text.replace(filler, ''));

    expect(texts).toEqual(['***', 'done, up', '***!']);
  }
});
