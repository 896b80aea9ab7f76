import { Machine, until } from '../machines.mjs';

const shop = new Machine('shop', '10.0.0.5');
shop.copy('package.json');
shop.copy('shop.ts');
const log = shop.start('node shop.ts 10.0.0.5');
await show('The shop needs prices:', "Error: no service 'prices' is up");

const [prices1, prices2] = [1, 2].map((number) => {
  const machine = new Machine(`prices-${number}`, `10.0.0.1${number}`);
  machine.copy('package.json');
  machine.copy('prices.ts');
  return machine;
});
prices1.start('node prices.ts prices-1 10.0.0.11');
prices2.start('node prices.ts prices-2 10.0.0.12');
await show('Two services start:', '2.50 says prices-1', '2.50 says prices-2');

prices1.crash();
await show('prices-1 crashes:', '2.50 says prices-2');

const prices3 = new Machine('prices-3', '10.0.0.13');
const handler = "(_, response) => response.end('2.50 says prices-3')";
prices3.start(`node -e "require('http').createServer(${handler}).listen($PORT, '$HOST')"`);
await prices3.agent('prices.yaml', (text) => text.replace('8080', prices3.port(8080)));
await show('prices-3 starts, with an agent:', '2.50 says prices-2', '2.50 says prices-3');
process.exit();

/** Waits until the shop's most recent output consists of these lines, in any order. */
async function show(title, ...expected) {
  console.log(title);
  const lines = await until(expected.join(), () => {
    const last = new Set(log().trimEnd().split('\n').slice(-20));
    return last.size === expected.length && expected.every((line) => last.has(line)) && [...last];
  });
  for (const line of lines.sort()) console.log(`  ${line}`);
}
