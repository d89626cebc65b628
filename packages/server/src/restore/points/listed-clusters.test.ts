import { expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { targetOfCluster } from '../../node/backup/cluster-directories.ts';
import { chooseClusterAt, listClusters } from './listed-clusters.ts';

const AT_MS = 1_767_225_600_000;

/** `seconds` has for each cluster when it was copied. */
async function chooser(...seconds: readonly (readonly number[])[]) {
  const place = new SimulatedTarget();
  const digits = (sequence: number) => String(sequence).padStart(16, '0');
  for (const [index, times] of seconds.entries())
    for (const [at, second] of times.entries()) {
      const name = `stores/us.${index}/${AT_MS}.0/${digits(at)}-${digits(at + 1)}-${AT_MS + 1_000 * second}-end`;
      await targetOfCluster(place, index + 1).write(name, new Uint8Array());
    }
  const clusters = await listClusters(place);
  return (second: number, wanted?: number) => chooseClusterAt(clusters, AT_MS + 1_000 * second, wanted).number;
}

it('reads the cluster that was backed up at that time', async () => {
  const choose = await chooser([10, 20], [40, 50], [70]);
  expect([5, 15, 39, 40, 69, 99].map((second) => choose(second))).toEqual([1, 1, 1, 2, 2, 3]);
});

it('does not choose between two clusters that write at the same time', async () => {
  const choose = await chooser([10, 60], [40, 50]);
  expect(choose(55)).toBe(2);
  expect(() => choose(99)).toThrow('two-clusters');
  expect([choose(99, 1), choose(99, 2)]).toEqual([1, 2]);
  expect(() => choose(99, 3)).toThrow('no-such-cluster');
});
