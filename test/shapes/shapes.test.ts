// A suite would still pass if a change of placement turned its shape back into one node that does all the work.

import { optionsOf } from '@meridian/server/node/cluster.testing';
import { SimulatedNode } from '@meridian/server/node/simulated-node.testing';
import { expect, it } from 'vitest';
import { SHAPE } from './shapes.ts';

const KEYS = 50;

/** `holders` have the keys, and `writer` is the node whose store has written them. */
const EXPECTED = {
  'one node': { holders: ['us-east-1'], writer: 'us-east-1' },
  'three-zones': { holders: ['us-east-1', 'us-east-2', 'us-east-3'], writer: 'us-east-3' },
  'zone-down': { holders: ['us-east-1', 'us-east-2'], writer: 'us-east-1' },
  'no-replica': { holders: ['us-east-2'], writer: 'us-east-2' },
};

it(`keys are where they belong in the shape ${SHAPE ?? 'one node'}`, async () => {
  const { holders, writer } = EXPECTED[SHAPE ?? 'one node'];
  const node = await SimulatedNode.start();
  const value = { body: Buffer.from('1'), contentType: 'text/plain' };
  const members = await node.onCluster(({ simulated }) => simulated.members);
  const rowCounts = () => members.map(({ disk }) => [...disk.durableRows()].length);
  const before = rowCounts();
  const writers = new Set<string>();
  for (let at = 0; at < KEYS; at++) {
    const { head } = await node.service.keyValues.create('default', `key-${at}`, value, undefined, optionsOf());
    writers.add(String(/us-east-\d/.exec(Buffer.from(head.context, 'base64url').toString('latin1'))));
  }
  await node.onCluster(({ time }) => time.sleep(500));
  expect(rowCounts()).toEqual(members.map(({ name }, at) => (before[at] ?? 0) + (holders.includes(name) ? KEYS : 0)));
  expect([...writers]).toEqual([writer]);
});
