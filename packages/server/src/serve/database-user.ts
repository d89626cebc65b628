import type { DatabaseUser } from '../adapters/postgres/presence.ts';
import { deriveKey } from '../adapters/system/derive-key.ts';
import type { ClusterFile, ClusterNode } from '../config/cluster-file.ts';
import { CLUSTER_ENTRY } from '../node/cluster/membership.ts';

const FINGERPRINT_BYTES = 8;

/**
 * Builds the identity under which a node registers in its PostgreSQL database, so that two clusters cannot use one
 * database by mistake. A node's *fingerprint* is a hash of the cluster's secret and the node's peer address. A renamed
 * cluster keeps its fingerprints, while a different cluster has other ones.
 */
export function buildDatabaseUser(
  file: ClusterFile,
  node: ClusterNode,
  secrets: readonly [Uint8Array, ...Uint8Array[]],
  adoptFrom: string | undefined,
): DatabaseUser {
  const nodesOfSameStore = file.regions
    .flatMap(({ nodes }) => nodes)
    .filter(({ storeName }) => storeName === node.storeName);
  return {
    cluster: file.cluster,
    node: node.name,
    fingerprint: fingerprintOf(node, secrets[0]),
    clusterFingerprints: nodesOfSameStore.flatMap((one) => secrets.map((secret) => fingerprintOf(one, secret))),
    takesOver: (metadata) => {
      const owner = metadata.get(CLUSTER_ENTRY);
      return owner === undefined || (owner === adoptFrom && owner !== file.cluster);
    },
  };
}

function fingerprintOf({ peer }: ClusterNode, secret: Uint8Array): string {
  return Buffer.from(deriveKey(secret, `database user ${peer}`)).toString('hex', 0, FINGERPRINT_BYTES);
}
