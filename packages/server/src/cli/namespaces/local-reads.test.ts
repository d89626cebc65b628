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
