import { expect, it, onTestFinished } from 'vitest';
import { releasedProgram } from '../released/program.ts';
import type { Release } from '../released/releases.ts';
import { newCluster } from '../support/cluster.ts';

const NAMESPACES = ['default', 'exact'];

/** Upgrades a cluster of each of these releases, node by node. */
export function itUpgradesFrom(releases: readonly Release[]): void {
  it.each(releases)('keeps all values and takes new ones at each step of an upgrade from %s', async (release) => {
    const cluster = await newCluster({ 'us-east': ['us-1'], 'eu-central': ['eu-1'] });
    onTestFinished(() => cluster.remove());
    await cluster.startAll({ executable: await releasedProgram(release) });
    await cluster.client('us-1').putNamespace('exact', { mode: 'strong' });
    const client = (node: string, namespace: string) => cluster.client(node, { namespace, timeoutMs: 30_000 });
    const keys: string[] = [];

    /** Each node writes a key in each namespace. Then each node must show all keys that were written so far. */
    async function writeAndRead(step: string): Promise<void> {
      for (const node of cluster.nodes) {
        const key = `${step}-${node}`;
        for (const namespace of NAMESPACES) await client(node, namespace).put(key, `value of ${key}`);
        keys.push(key);
      }
      for (const node of cluster.nodes)
        for (const namespace of NAMESPACES)
          for (const key of keys)
            await expect.poll(async () => (await client(node, namespace).get(key))?.value).toBe(`value of ${key}`);
    }

    await writeAndRead('released');
    for (const node of cluster.nodes) {
      expect((await cluster.process(node).stop()).code).toBe(0);
      await cluster.start(node);
      await cluster.waitUntilConnected();
      await writeAndRead(`upgraded-${node}`);
    }
  });
}
