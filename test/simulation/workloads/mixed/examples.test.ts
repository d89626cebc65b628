// @module-tag ci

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

it('expects a conflict inside an object that has lost as a whole', () =>
  playExample({
    async steps(client) {
      await client.put('us-1', { a: 0 });
      await client.heal();
      const { all } = await client.read('us-1');
      client.split();
      await client.merge('us-1', { a: { x: 1 } });
      await client.merge('eu-1', { a: { x: 2 } });
      await client.heal();
      await client.put('us-1', { a: 3 }, all);
      await client.read('us-1');
    },
  }));

it('expects two versions of a store that has lost a field with a value, and with a member of an object', () =>
  playExample({
    async steps(client) {
      await client.put('us-1', { a: 0 });
      await client.heal();
      client.split();
      await client.merge('us-1', { a: { x: 1 } });
      await client.merge('eu-1', { a: 2 });
      const { all } = await client.read('us-1');
      await client.heal();
      await client.merge('eu-1', { a: { x: 3 } });
      await client.heal();
      await client.put('us-1', { a: 4 }, all);
      await client.read('us-1');
    },
  }));
