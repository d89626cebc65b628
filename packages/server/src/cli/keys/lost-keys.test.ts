import { expect, it } from 'vitest';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();

it.each(['list', 'export'])(
  '%s writes the remaining keys and fails, if all replicas have lost rows',
  async (command) => {
    await node.put('remaining', '1');
    const { listing } = node.simulated.service;
    const list = listing.list.bind(listing);
    listing.list = async (...args) => {
      const page = await list(...args);
      return new Proxy(page, {
        get: (_page, name) => (name === 'receipt' ? { ...page.receipt, mayMissKeys: true } : Reflect.get(page, name)),
      });
    };
    const { code, out, err } = await node.run(command);
    expect([code, out.includes('remaining')]).toEqual([1, true]);
    expect(err).toContain('may lack others');
    expect(node.requests.at(-1)?.answerHeaders?.['meridian-warning']).toContain('may lack keys');
  },
);
