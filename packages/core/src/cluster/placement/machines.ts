// Infers from the layout which stores share a physical machine.

/** The layout's information about where the stores of a region run. */
export interface HostedStores {
  readonly stores: readonly { readonly name: string; readonly zone?: string | undefined }[];
  readonly nodes?: readonly { readonly store: string; readonly peer: string }[];
}

/**
 * The number of machines that host a region's stores. Two stores share a machine if their nodes have the same host
 * in their peer addresses, unless the operator has put them into different zones. A store that is served from
 * several hosts survives the loss of any one, and counts as a separate machine.
 */
export function countMachines({ stores, nodes = [] }: HostedStores): number {
  const machines = stores.map(({ name, zone = '' }) => {
    const [host, ...others] = new Set(nodes.filter(({ store }) => store === name).map(({ peer }) => hostOf(peer)));
    return host === undefined || others.length > 0 ? name : `${zone}/${host}`;
  });
  return new Set(machines).size;
}

/**
 * Whether two replicas of a key can share a machine while another machine has none. That can happen because the hash
 * ring spreads replicas over zones, and knows nothing of machines.
 */
export function mayColocateReplicas(region: HostedStores, replicas: number): boolean {
  const zones = new Set(region.stores.map(({ zone }) => zone)).size;
  const machines = countMachines(region);
  return zones < Math.min(replicas, machines) && machines < region.stores.length;
}

function hostOf(address: string): string | undefined {
  return /^(.+):\d+$/.exec(address)?.[1]?.toLowerCase();
}
