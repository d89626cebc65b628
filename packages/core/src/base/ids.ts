// The types of the cluster's names and ids, functions that build and split them, and the sort order of keys.

import { codeUnitAt } from './key-map.ts';

/** Branded types, so that one kind of name cannot be passed as another. ARCHITECTURE.md explains the terms. */
declare const brand: unique symbol;
type Branded<Base, Name extends string> = Base & { readonly [brand]: Name };

/** A failure domain with a geographic location, such as `us-east`. */
export type RegionName = Branded<string, 'RegionName'>;
/** One server process. */
export type NodeName = Branded<string, 'NodeName'>;
/**
 * The name of a store in the cluster file, which fixes the store's position on its region's hash ring. The name
 * outlives the disk: after data loss, a store has the same name and a new id.
 */
export type StoreName = Branded<string, 'StoreName'>;
/** Identifies one durable copy of the data, as `<store name>.<random>`. A store gets a new id when it is created or loses its disk. */
export type StoreId = Branded<string, 'StoreId'>;
/** The sequence number of a write in its store. Persistent, never reused, and starts at 1. */
export type Sequence = Branded<number, 'Sequence'>;
/**
 * Identifies a namespace from its creation to its drop, as `<name>.<generation>`. The generation is a number that
 * increases when a dropped namespace's name is used again.
 */
export type NamespaceId = Branded<string, 'NamespaceId'>;
/** The key under which a store keeps a record: namespace id, NUL, key. */
export type RecordKey = Branded<string, 'RecordKey'>;

export const NO_SEQUENCE = 0 as Sequence;

export const NAME_LENGTH_MAX = 63;
/** The format of the names of clusters, regions, nodes, stores, tokens and roles. They appear in ids, file names and URLs. */
export const NAME_PATTERN = `^[a-z0-9][a-z0-9-]{0,${NAME_LENGTH_MAX - 1}}$`;

const SEPARATOR = '\0';

export function recordKey(namespace: NamespaceId, key: string): RecordKey {
  return (namespace + SEPARATOR + key) as RecordKey;
}

/**
 * Caches the last result of `namespaceIdOf`. Successive keys mostly belong to the same namespace, and returning the same string
 * object makes look-ups in maps faster.
 */
let lastNamespace = '' as NamespaceId;

export function namespaceIdOf(key: RecordKey): NamespaceId {
  const { length } = lastNamespace;
  let at = 0;
  if (key.length > length) while (at < length && codeUnitAt(key, at) === codeUnitAt(lastNamespace, at)) at++;
  if (at < length || codeUnitAt(key, at) !== 0) lastNamespace = key.slice(0, key.indexOf(SEPARATOR)) as NamespaceId;
  return lastNamespace;
}

/** The key as the client knows it, without the namespace id. */
export function plainKeyOf(key: RecordKey): string {
  return key.slice(key.indexOf(SEPARATOR) + 1);
}

/** The first possible record key after all keys of a namespace. No namespace id has a character below 0x02. */
export function endOfNamespace(namespace: NamespaceId): RecordKey {
  return `${namespace}\u0001` as RecordKey;
}

/**
 * Builds a store id. The id contains the store's name, because session tokens list store ids, and any node must be
 * able to map such an id to its store, even if that disk is gone and no layout lists it.
 */
export function storeIdFor(name: StoreName, random: string): StoreId {
  return `${name}.${random}` as StoreId;
}

/** Caches the last result of `storeNameOf`: returning the same string object makes look-ups in maps faster. */
let lastStore = { id: '', name: '' };

/** The name of the store with this id. Works for ids of lost disks, too. */
export function storeNameOf(id: StoreId): StoreName {
  if (id !== lastStore.id) lastStore = { id, name: id.slice(0, id.lastIndexOf('.')) };
  return lastStore.name as StoreName;
}

const HIGH_UNIT = /[\ud800-\uffff]/;

/**
 * Compares strings by their UTF-8 bytes, which is the order of keys in stores. JavaScript's `<` compares UTF-16 units,
 * and puts U+10000 and above before U+E000 to U+FFFF.
 */
export function compareKeys(left: string, right: string): number {
  // Equal keys are common when ranges are merged, and V8 tests equality fast, a machine word at a time.
  if (left === right) return 0;
  // UTF-8 and UTF-16 order differ only if both strings have a code unit of 0xD800 or above. For Latin-1
  // strings, V8 evaluates this test without scanning them.
  if (!HIGH_UNIT.test(left)) return left < right ? -1 : 1;
  const shared = Math.min(left.length, right.length);
  for (let at = 0; at < shared; at++) {
    const a = left.charCodeAt(at);
    const b = right.charCodeAt(at);
    if (a !== b) return rank(a) - rank(b);
  }
  return left.length - right.length;
}

/** The comparator for keys in ascending order, or in descending order if `isReverse` is set. */
export function keyOrder(isReverse = false): typeof compareKeys {
  return isReverse ? compareBackwards : compareKeys;
}

function compareBackwards(left: string, right: string): number {
  return compareKeys(right, left);
}

/** Surrogates encode the highest code points, so they rank above all other units. */
function rank(unit: number): number {
  return unit >= 0xd800 && unit <= 0xdfff ? unit + 0x10000 : unit;
}
