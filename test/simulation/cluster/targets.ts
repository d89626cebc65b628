import type { PartitionBy } from '@meridian/core/base/hash-tag';
import { namespaceIdOf, type RecordKey, recordKey } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE, namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import type { Placement } from '@meridian/core/cluster/placement/layout';

export interface SimulatedNamespace {
  readonly name: string;
  readonly placement: Placement;
  readonly conflict: 'siblings' | 'lww';
  readonly mode: 'eventual' | 'strong';
  readonly partitionBy?: PartitionBy;
}

export const EVENTUAL_NAMESPACES: readonly SimulatedNamespace[] = [
  { name: 'default', placement: 'all', conflict: 'siblings', mode: 'eventual' },
  { name: 'last', placement: 'all', conflict: 'lww', mode: 'eventual' },
  { name: 'pair', placement: { 'us-east': 1, 'eu-central': 1 }, conflict: 'siblings', mode: 'eventual' },
];

export const STRONG_NAMESPACES: readonly SimulatedNamespace[] = [
  { name: 'exact', placement: 'all', conflict: 'siblings', mode: 'strong' },
  { name: 'duo', placement: { 'us-east': 1, 'eu-central': 1 }, conflict: 'siblings', mode: 'strong' },
];

export const ALL_NAMESPACES: readonly SimulatedNamespace[] = [...EVENTUAL_NAMESPACES, ...STRONG_NAMESPACES];

/** Keys with one replica. Only runs that change the layout have this namespace. */
export const SINGLE_REGION = 'us-east';
export const SINGLE_NAMESPACE: SimulatedNamespace = {
  name: 'single',
  placement: { [SINGLE_REGION]: 1 },
  conflict: 'siblings',
  mode: 'eventual',
};

/** A replica in each region. Where namespaces move, this is spelled out, because the simulator tells namespaces apart by this object. */
export function everywhere({ has }: { readonly has: (name: string) => boolean }): Placement {
  return has('namespace-moves') ? { 'us-east': 1, 'eu-central': 1, 'ap-northeast': 1 } : 'all';
}

export function keyIn(namespace: SimulatedNamespace, key: string, generation: number): RecordKey {
  return recordKey(namespaceIdFor(namespace.name, generation), key);
}

const BY_NAME = new Map([...ALL_NAMESPACES, SINGLE_NAMESPACE].map((namespace) => [namespace.name, namespace]));

export function namespaceOf(key: RecordKey): SimulatedNamespace | undefined {
  return BY_NAME.get(key.slice(0, key.indexOf('.')));
}

/** Whether the oracle of these namespaces follows the key. It also follows the definitions of all namespaces. */
export function isFollowed(key: RecordKey): boolean {
  return namespaceOf(key) !== undefined || namespaceIdOf(key) === CATALOG_NAMESPACE;
}
