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
