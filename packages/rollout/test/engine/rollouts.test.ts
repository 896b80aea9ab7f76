import { expect, test } from 'vitest';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';

test.for([true, false])(
  'a deploy, a rollback and a reconciliation (signed: %s)',
  async (isSigned) => {
    const { world, clock, web, deploy, rollback, versions } = await runningCluster(3, { isSigned });

    expect((await deploy('2')).end).toEqual({ result: 'succeeded', atMs: expect.any(Number) });
    expect(versions()).toEqual(['2', '2', '2']);
    expect((await deploy('bad')).end).toMatchObject({ result: 'failed' });
    await deploy('3');
    expect((await rollback()).end).toMatchObject({ result: 'succeeded' });
    expect(versions()).toEqual(['2', '2', '2']);

    web[1].recreate(second);
    await world.until(() => web[1].service().isServing, minute);
    await clock.run(minute);
    expect(versions()).toEqual(['2', '2', '2']);
  },
);
