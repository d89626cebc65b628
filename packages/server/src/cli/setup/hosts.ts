// Parses `--host` flags, and assigns names and ports to new nodes.

import { isIP } from 'node:net';
import { NAME_PATTERN } from '@meridian/core/base/ids';
import { isLoopback } from '../../config/loopback.ts';
import { SettingError } from '../../config/setting-error.ts';

/** A node's peer port and Redis port are its HTTP port plus these offsets. */
export const PEER_PORT_OFFSET = 1_000;
export const REDIS_PORT_OFFSET = 3_000;
const BASE_PORT = 8001;
const NODES_PER_HOST_MAX = 64;
const HOST_NAME = /^[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?$/i;

export interface HostFlags {
  readonly host?: readonly string[];
  readonly nodesPerHost?: string;
  readonly basePort?: string;
}

export interface NewNode {
  readonly name: string;
  readonly region: string;
  readonly zone: string | undefined;
  /** An IPv6 address has no brackets here. */
  readonly host: string;
  /** The HTTP port. */
  readonly port: number;
}

export interface ExistingNodes {
  readonly names: readonly string[];
  /** As `host:port`. */
  readonly addresses: readonly string[];
  /** The zone already assigned to a machine of a region. */
  readonly zoneOf?: (region: string, host: string) => string | undefined;
}

export function formatAddress(host: string, port: number): string {
  return isIP(host) === 6 ? `[${host}]:${port}` : `${host}:${port}`;
}

export function splitAddress(address: string): Pick<NewNode, 'host' | 'port'> {
  const [, host = '', port] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  return { host, port: Number(port) };
}

/**
 * Assigns the next free names and ports to the nodes of each `--host REGION[/ZONE]=HOST`.
 * @throws SettingError
 */
export function allocateNodes(
  { host: hostArguments = [], nodesPerHost = '1', basePort = String(BASE_PORT) }: HostFlags,
  existingNodes: ExistingNodes,
): readonly NewNode[] {
  const count = wholeNumber('--nodes-per-host', nodesPerHost, NODES_PER_HOST_MAX);
  const firstPort = wholeNumber('--base-port', basePort, 62_000);
  const [names, addresses] = [new Set(existingNodes.names), new Set(existingNodes.addresses)];
  const hosts = hostArguments.map(parseHost);
  const loopbackHost = hosts.find(({ host }) => isLoopback(host));
  if (loopbackHost && !hosts.every(({ host }) => isLoopback(host)))
    throw new SettingError(
      '--host',
      `the other machines cannot reach ${loopbackHost.host}, which is a loopback address; give the network address of that machine`,
    );
  return hosts.flatMap(({ region, host, zone = existingNodes.zoneOf?.(region, host) }) => {
    const nodes = Array.from({ length: count }, () => {
      let [number, port] = [1, firstPort];
      while (names.has(`${region}-${number}`)) number += 1;
      while (addresses.has(formatAddress(host, port))) port += 1;
      names.add(`${region}-${number}`);
      addresses.add(formatAddress(host, port));
      return { name: `${region}-${number}`, region, zone, host, port };
    });
    // The stores of one machine fail together, so they must not hold two replicas of a key. Replicas are spread
    // over zones, so if a machine has several nodes and no zone, they all get the same generated zone.
    return count === 1 || zone !== undefined
      ? nodes
      : nodes.map((node) => ({ ...node, zone: `host-of-${nodes[0]?.name}`.slice(0, 63) }));
  });
}

function parseHost(text: string): Pick<NewNode, 'region' | 'zone' | 'host'> {
  const [, region = '', zone, hostText = ''] = /^([^/=]+)(?:\/([^/=]+))?=(.+)$/.exec(text) ?? [];
  const host = hostText.replace(/^\[(.*)\]$/, '$1');
  if (!isIP(host) && (!HOST_NAME.test(host) || /^[\d.]+$/.test(host)))
    throw new SettingError(
      '--host',
      `expected REGION=HOST or REGION/ZONE=HOST without a port, such as us-east/a=10.0.1.1, found '${text}'`,
    );
  if (host === '0.0.0.0' || host === '::')
    throw new SettingError('--host', `name the address at which others reach the machine, not ${host}`);
  const invalidName = [region, zone].find((name) => name !== undefined && !new RegExp(NAME_PATTERN).test(name));
  if (invalidName !== undefined)
    throw new SettingError(
      '--host',
      `region and zone names have 1 to 63 characters a-z, 0-9 and -, found '${invalidName}'`,
    );
  return { region, zone, host };
}

function wholeNumber(flag: string, text: string, max: number): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= max) return Number(text);
  throw new SettingError(flag, `expected a whole number from 1 to ${max}, found '${text}'`);
}
