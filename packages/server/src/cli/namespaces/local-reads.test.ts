import { describe, expect, it } from 'vitest';
import { ServedNode } from '../served-node.testing.ts';

describe.each([
  ['us-east', 'home'],
  ['home', ['home']],
])('in a cluster with the region %s', (region, localReads) => {
  const node = ServedNode.forEachTest({ regions: { [region]: 1 } });

  it(`--local-reads home sets ${JSON.stringify(localReads)}`, async () => {
    const { out } = await node.run('namespace create users --mode strong --local-reads home --json');
    expect(JSON.parse(out)).toMatchObject({ localReads });
  });
});

describe('a rejection of --local-reads', () => {
  const node = ServedNode.forEachTest();
  const errorFor = async (word: string) =>
    (await node.run(`namespace create users --mode strong --local-reads ${word}`)).err;

  it('names the words that are no regions', async () => {
    expect(await errorFor('Home')).toMatch(/no region "Home".*"all", "home" or "none"/);
  });
});
