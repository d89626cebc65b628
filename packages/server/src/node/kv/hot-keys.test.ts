import { expect, it } from 'vitest';
import { onCluster, optionsOf } from '../cluster.testing.ts';

it('a key that is read often gives each reader its own session, and shows each change', () =>
  onCluster({ us: 1 }, async (cluster) => {
    const { keyValues } = cluster.node('us-1').service;
    const value = { body: Buffer.from('later'), contentType: 'text/plain' };
    await cluster.put('us-1', 'hot', 'first');
    const { session } = (await keyValues.put('default', 'other', value, undefined, optionsOf())).head;
    const headOf = async (more = {}) => {
      const { head } = await keyValues.get('default', 'hot', optionsOf(more));
      return { context: head.context, session: head.session };
    };
    const cold = await headOf();
    for (let reads = 0; reads < 20; reads++) {
      expect(await headOf({ session })).toEqual({ ...cold, session });
      expect(await headOf()).toEqual(cold);
    }
    await keyValues.put('default', 'hot', value, cold.context, optionsOf());
    expect(await cluster.get('us-1', 'hot')).toEqual(['later']);
    expect((await headOf()).context).not.toBe(cold.context);
  }));
