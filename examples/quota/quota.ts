import { type Cluster, defineCall, ResponderError } from '@tserf/core';
import { z } from 'zod';
import { afterHandoff, ownedValues } from './handoff.ts';

/** The members with these tags keep the counts. */
export const tags = { role: 'quota' };

const customer = z.string().regex(/^[\w-]{1,100}$/);

/** Uses up a part of a customer's quota, and returns what is left. */
export const take = defineCall({
  name: 'quota.take',
  input: z.object({ customer, amount: z.int().positive().default(1) }),
  output: z.int(),
});

/** Lists the counts that one member has. */
export const usage = defineCall({
  name: 'quota.usage',
  item: z.object({ customer, used: z.int() }),
});

export function serveQuota(cluster: Cluster, limit: number): void {
  const counts = ownedValues<number>(cluster, 'quota', tags);

  cluster.onRequest(take, ({ customer, amount }) => {
    const used = counts.update(customer, (used = 0) => {
      if (used + amount <= limit) return used + amount;
      throw new ResponderError('OVER_QUOTA', `${customer} has only ${limit - used} left`);
    });
    return limit - used;
  });

  cluster.onRequest(usage, function* () {
    for (const { key, value } of counts.entries()) yield { customer: key, used: value };
  });
}

/** Any member can call this, whether or not it keeps counts. */
export function takeQuota(cluster: Cluster, customer: string, amount = 1): Promise<number> {
  return afterHandoff(() => cluster.request({ key: customer, tags }, take, { customer, amount }));
}
