// Keeps a node from being open to other machines, or to web pages, unless its cluster file says so.

import type { ClusterFile, ClusterNode } from './cluster-file.ts';
import { isLoopbackAddress } from './loopback.ts';
import { SettingError } from './setting-error.ts';
import type { NodeSettings } from './settings.ts';

const LOOPBACK_HOSTS = ['localhost', '*.localhost', '127.0.0.1', '[::1]'];

/**
 * The peer port is not checked, because it needs the cluster secret.
 * @throws SettingError if clients on other machines could reach a node without access control
 */
export function rejectOpenPorts({ access, path }: ClusterFile, node: ClusterNode, settings: NodeSettings): void {
  if (access) return;
  const { httpListen = node.http, redisListen = 'off' } = settings;
  const exposed = [httpListen, redisListen].find((address) => address !== 'off' && !isLoopbackAddress(address));
  if (exposed !== undefined)
    throw new SettingError(
      path,
      `has no "access" section, so anyone who reaches ${exposed} could read and delete everything. Run "meridian secret --token", and add what it prints. To let everyone in, add "access: { anonymous: [admin] }"`,
    );
}

/**
 * The host names that a node accepts. If it serves clients without credentials on loopback, only a browser on this
 * machine can bring in a stranger's request, by DNS rebinding. Elsewhere, load balancers may send any name.
 */
export function allowedHostsOf({ access }: ClusterFile, node: ClusterNode, settings: NodeSettings): readonly string[] {
  const { allowedHosts, httpListen = node.http } = settings;
  const servesAnyone = !access || access.mode === 'log' || access.anonymous.length > 0;
  return allowedHosts ?? (servesAnyone && isLoopbackAddress(httpListen) ? LOOPBACK_HOSTS : ['*']);
}
