/** Returns the oldest connection of the address that has the most connections, so that one address cannot displace the others. */
export function oldestOfBusiestAddress<Connection extends { readonly remote: string }>(
  connections: Iterable<Connection>,
): Connection | undefined {
  const byAddress = Map.groupBy(connections, ({ remote }) => addressIn(remote));
  let most: readonly Connection[] = [];
  for (const ofOne of byAddress.values()) if (ofOne.length > most.length) most = ofOne;
  return most[0];
}

/** The address without the port. */
export function addressIn(remote: string): string {
  return remote.slice(0, remote.lastIndexOf(':'));
}
