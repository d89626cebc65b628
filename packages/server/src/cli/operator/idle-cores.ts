import type { LayoutInfo, MachineFigures } from '@meridian/client/api/types';
import { namesText, plural } from '@meridian/client/reports/figures';
import { quoteForShell } from '../output/printable.ts';
import { splitAddress } from '../setup/hosts.ts';

/** Requests queue up at a node whose event loop utilization reaches this fraction. */
const SATURATED_SHARE = 0.85;
/** Recommends two nodes per three cores. The remaining third is for disk I/O, garbage collection and the kernel. */
const NODES_PER_CORE = 2 / 3;
const NAMES_MAX = 5;

interface MeasuredNode {
  readonly name: string;
  readonly machine?: Pick<MachineFigures, 'cpu'>;
}

/** Returns one suggestion per machine that has a saturated node and enough idle cores for another node. */
export function adviceOnIdleCores(
  regions: LayoutInfo['regions'],
  measured: readonly MeasuredNode[],
): readonly { readonly text: string; readonly remedy: string }[] {
  const nodes = regions.flatMap(({ name: region, stores, nodes: regionNodes }) =>
    regionNodes.map(({ name, store, http }) => ({
      name,
      region,
      zone: stores.find((one) => one.name === store)?.zone,
      host: splitAddress(http).host,
      cpu: measured.find((one) => one.name === name)?.machine?.cpu,
    })),
  );
  return [...Map.groupBy(nodes, ({ host }) => host).values()].flatMap((onHost) => {
    const saturated = onHost.filter(({ cpu }) => (cpu?.busyShare ?? 0) >= SATURATED_SHARE);
    const [first] = saturated;
    if (!first?.cpu) return [];
    const { name, region, zone, host, cpu } = first;
    const nodesForIdleCores = Math.floor(cpu.idleCores * NODES_PER_CORE);
    if (nodesForIdleCores === 0) return [];
    const names = namesText(
      saturated.map((node) => node.name),
      NAMES_MAX,
    );
    const text = `${names} ${saturated.length === 1 ? 'is' : 'are'} CPU-bound, while ${Math.floor(cpu.idleCores)} of ${cpu.cores} cores of the machine are idle`;
    const nodesToAdd = Math.min(nodesForIdleCores, Math.floor(cpu.cores * NODES_PER_CORE) - onHost.length);
    if (nodesToAdd <= 0) {
      const remedy = `The machine has ${plural(onHost.length, 'node')} already. Spread clients over all of them, and look for hot keys in the console.`;
      return { text, remedy };
    }
    const place = `${region}/${zone ?? 'ZONE'}=${quoteForShell(host)}`;
    // The new nodes must share the existing node's zone. Otherwise this machine could hold two replicas of a key.
    const zoning = zone === undefined ? `Give ${name} a "zone" in cluster.yaml, and add` : 'Add';
    return {
      text,
      remedy: `A node uses about one core. ${zoning} nodes to its machine:\nmeridian add-node ${place} --nodes-per-host ${nodesToAdd}`,
    };
  });
}
