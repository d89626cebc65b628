const IPV4_IN_IPV6 = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i;
const GROUPS = 8;
/**
 * How many 16-bit groups of an IPv6 address identify a client. Providers give each customer at least a
 * /64, and the customer can use any address in it.
 */
const GROUPS_OF_BLOCK = 4;

/**
 * The address block that counts as one client for limits: an IPv4 address, or the /64 block of an IPv6 address. `address` must be valid.
 */
export function addressBlock(address: string): string {
  if (!address.includes(':')) return address;
  const [, ipv4] = IPV4_IN_IPV6.exec(address) ?? [];
  if (ipv4 !== undefined) return ipv4;
  const [head = '', tail] = address.split('::', 2);
  const groups = head === '' ? [] : head.split(':');
  if (tail !== undefined) {
    const tailGroups = tail === '' ? [] : tail.split(':');
    // A trailing IPv4 address counts as two groups.
    const length = tailGroups.length + (tail.includes('.') ? 1 : 0);
    while (groups.length + length < GROUPS) groups.push('0');
    groups.push(...tailGroups);
  }
  const block = groups.slice(0, GROUPS_OF_BLOCK).map((group) => Number.parseInt(group, 16).toString(16));
  return `${block.join(':')}::/64`;
}
