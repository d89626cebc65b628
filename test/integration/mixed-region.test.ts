// @module-tag ci

import { expect, it, onTestFinished } from 'vitest';
import { releasedProgram } from '../released/program.ts';
import { NEWEST } from '../released/releases.ts';
import { newCluster } from '../support/cluster.ts';

const NODES = ['us-1', 'us-2', 'us-3'];
/** Each node decides some of them. */
const NAMESPACES = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'];

// The last release writes at any replica, so a decider may lack a write that its region has acknowledged.
it(`in a region with nodes of ${NEWEST}, each request finds the writes that were made through another node`, async () => {
  const [cluster, executable] = await Promise.all([newCluster({ us: NODES }), releasedProgram(NEWEST)]);
  onTestFinished(() => cluster.remove());
  await cluster.startAll({ executable });
  for (const name of NAMESPACES) await cluster.client('us-1').putNamespace(name, { placement: { us: 3 } });
  await cluster.process('us-3').stop();
  await cluster.start('us-3');
  const [old, upgraded] = [cluster.client('us-1'), cluster.client('us-3')];
  await expect.poll(async () => (await upgraded.health()).status).toBe('ok');

  const misses: string[] = [];
  // A decider relies on its own data only after it has kept up with its neighbours for two seconds.
  for (let round = 0, endMs = performance.now() + 6_000; performance.now() < endMs; round++) {
    const [key, options] = [`key-${round}`, { namespace: NAMESPACES[round % NAMESPACES.length] as string }];
    for (const [writer, other] of [
      [old, upgraded],
      [upgraded, old],
    ] as const) {
      await writer.put(key, round, options);
      if ((await other.get(key, options))?.value !== round) misses.push(`a get of ${key}`);
      await writer.put(`${key}+`, round, options);
      if (!(await other.delete(`${key}+`, options)).existed) misses.push(`a delete of ${key}+`);
      await writer.delete(key, options);
    }
  }
  expect(misses).toEqual([]);
});
