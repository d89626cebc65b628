import { expect, it } from 'vitest';
import { clientTypes, committedTypes } from './client-types.ts';

it('has the same responses in the TypeScript client as in the schemas of the routes', async () => {
  const meaning = (text: string) => text.replace(/[\s"'();,|]+/g, ' ').replaceAll(' ', '');
  expect(meaning(committedTypes()), 'Run `npm run client-types`.').toBe(meaning(await clientTypes()));
});
