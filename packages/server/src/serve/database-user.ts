import type { DatabaseUser } from '../adapters/postgres/presence.ts';
import { deriveKey } from '../adapters/system/derive-key.ts';
import type { ClusterFile, ClusterNode } from '../config/cluster-file.ts';
import { CLUSTER_ENTRY } from '../node/cluster/membership.ts';

const FINGERPRINT_BYTES = 8;

/**
 * Builds the node's identity in a shared database, with fingerprints of the secret and the peer
 * addresses. A renamed cluster keeps these, while a different cluster has its own.
 */
export function databaseUser(
  file: ClusterFile,
  node: ClusterNode,
  secrets: readonly [Uint8Array, ...Uint8Array[]],
): DatabaseUser {
  const nodesOfSameStore = file.regions
    .flatMap(({ nodes }) => nodes)
    .filter(({ storeName }) => storeName === node.storeName);
  return {
    cluster: file.cluster,
    node: node.name,
    fingerprint: fingerprintOf(node, secrets[0]),
    clusterFingerprints: nodesOfSameStore.flatMap((one) => secrets.map((secret) => fingerprintOf(one, secret))),
    owns: (metadata) => metadata.get(CLUSTER_ENTRY) === file.cluster,
  };
}

function fingerprintOf({ peer }: ClusterNode, secret: Uint8Array): string {
  return Buffer.from(deriveKey(secret, `database user ${peer}`)).toString('hex', 0, FINGERPRINT_BYTES);
}
