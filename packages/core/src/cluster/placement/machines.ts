/** What the layout says about where the stores of a region run. */
export interface HostedStores {
  readonly stores: readonly { readonly name: string; readonly zone?: string | undefined }[];
  readonly nodes?: readonly { readonly store: string; readonly peer: string }[];
}

/**
 * How many machines the stores of a region are on. Two stores share one if their nodes have the same host in their peer addresses, unless
 * the operator has put them into different zones. A store that is served from several hosts outlives each of them, and counts by itself.
 */
export function countMachines({ stores, nodes = [] }: HostedStores): number {
  const machines = stores.map(({ name, zone = '' }) => {
    const [host, ...others] = new Set(nodes.filter(({ store }) => store === name).map(({ peer }) => hostOf(peer)));
    return host === undefined || others.length > 0 ? name : `${zone}/${host}`;
  });
  return new Set(machines).size;
}

/** Whether two replicas of a key can share a machine although another machine has none. The ring keeps replicas apart only by zones. */
export function mayColocateReplicas(region: HostedStores, replicas: number): boolean {
  const zones = new Set(region.stores.map(({ zone }) => zone)).size;
  const machines = countMachines(region);
  return zones < Math.min(replicas, machines) && machines < region.stores.length;
}

function hostOf(address: string): string | undefined {
  return /^(.+):\d+$/.exec(address)?.[1]?.toLowerCase();
}
