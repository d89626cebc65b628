/**
 * Chooses the connection to close when too many are in their handshake: the oldest from the address that has the most,
 * so that one address cannot displace the others. `connections` must be ordered oldest first.
 */
export function oldestOfBusiestAddress<Connection extends { readonly remote: string }>(
  connections: Iterable<Connection>,
): Connection | undefined {
  const byAddress = Map.groupBy(connections, ({ remote }) => withoutPort(remote));
  let largestGroup: readonly Connection[] = [];
  for (const group of byAddress.values()) if (group.length > largestGroup.length) largestGroup = group;
  return largestGroup[0];
}

/** The address without the port. */
export function withoutPort(remote: string): string {
  return remote.slice(0, remote.lastIndexOf(':'));
}
