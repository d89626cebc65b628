import { expect, it } from 'vitest';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import { EXAMPLES } from './examples.ts';
import { EXEMPTIONS, type Exemption } from './exemptions.ts';
import { playExample } from './script.ts';

it.each(Object.keys(EXEMPTIONS) as Exemption[])('needs the exemption %s for its example', async (name) => {
  await playExample(EXAMPLES[name]);
  const objection = await playExample(EXAMPLES[name], name).catch((error: unknown) => error);
  expect(objection, 'Remove it, or give it an example that needs it.').toBeInstanceOf(InvariantBroken);
});

it('expects a conflict if a store lacks the value that a put replaces, and so cannot tell which increments that includes', () =>
  playExample({
    async steps(client) {
      const { all: nothing } = await client.read('eu-1');
      client.split();
      await client.increment('us-1', { b: 1 });
      await client.redis('eu-1', 'INCRBY 2');
      const context = await client.put('eu-1', '1900', nothing);
      await client.put('us-1', { n: 2 }, context);
      await client.read('us-1');
    },
  }));
