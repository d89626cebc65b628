// Finds imported values that every store would silently drop as superseded.
//
// Example: a value has the dot (A, 7). A replica has merged A's writes up to 10, but its record of the key does not
// include (A, 7). So that write was made for another key or for a dropped namespace of the same name, or was lost with
// a disk.
// Exception: the key has no record, and may have been deleted and garbage collected. If the combined version vector of
// the namespace's collected records covers the dot, the value is ignored like any other old value.

import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import { namespaceIdOf, plainKeyOf, type RecordKey, storeNameOf } from '@meridian/core/base/ids';
import type { Dot } from '@meridian/core/record/causality/dot';
import { covers, EMPTY_VECTOR, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { decodeVector } from '@meridian/core/record/codec/record-codec';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { CallFailed } from '../cluster/calls.ts';
import type { Peer } from '../cluster/peer.ts';
import { forwardingTargets } from '../routing/forward.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<
  NodeContext,
  'appliedSequences' | 'calls' | 'catalog' | 'clock' | 'localStore' | 'metrics' | 'peers' | 'self'
>;

export interface ImportedRecord {
  readonly key: RecordKey;
  readonly record: VersionedRecord;
}

/** The dots of a key's imported values. */
interface ImportedDots {
  readonly key: RecordKey;
  readonly dots: readonly Dot[];
}

/**
 * Checks each record against this store, or else against the nearest replica of its key.
 * @throws INVALID_BODY, REPLICA_UNAVAILABLE
 */
export async function rejectMisplacedDots(
  context: Dependencies,
  records: readonly ImportedRecord[],
  options: RequestOptions,
): Promise<void> {
  const all = records.map(({ key, record }) => ({ key, dots: dotsOf(record) }));
  const heldHere = all.filter(({ key }) => context.catalog.isHeldHere(key));
  const elsewhere = all.filter(
    ({ key, dots }) => !context.catalog.isHeldHere(key) && dots.some((dot) => mayBeOfThisCluster(context, dot)),
  );
  const byReplica = Map.groupBy(elsewhere, ({ key }): Peer | undefined => forwardingTargets(context, key).next().value);
  await Promise.all([
    ...heldHere.map((imported) => checkHere(context, imported)),
    ...[...byReplica].map(([peer, imported]) =>
      peer ? checkAt(context, peer, imported, options).catch(rethrowUnreachable) : Promise.reject(unreachableError()),
    ),
  ]);
}

/** The record's values without tombstones, and its CRDT entries that apply to the whole key rather than to a field. */
function dotsOf({ siblings, changes }: VersionedRecord): readonly Dot[] {
  return [...siblings.filter(({ body }) => body !== null), ...(changes?.keyLevelChanges ?? [])].map(({ dot }) => dot);
}

/** Spares the usual import, of another cluster's records, a round trip. */
function mayBeOfThisCluster({ appliedSequences, peers }: Dependencies, { store }: Dot): boolean {
  return appliedSequences.appliedSequenceOf(store) > 0 || peers.bestNodeOfStore(storeNameOf(store)) !== undefined;
}

async function checkHere({ appliedSequences, localStore }: Dependencies, { key, dots }: ImportedDots): Promise<void> {
  const merged = dots.filter((dot) => appliedSequences.appliedSequenceOf(dot.store) >= dot.sequence);
  if (merged.length === 0) return;
  const bytes = await localStore.readBytes(key);
  const known = bytes ? decodeVector(bytes) : localStore.removalSummaryOf(namespaceIdOf(key))?.seen;
  requireCovered(key, merged, known);
}

async function checkAt(
  { calls }: Dependencies,
  { node }: Peer,
  imported: readonly ImportedDots[],
  { requestId, timeoutMs }: RequestOptions,
): Promise<void> {
  const keys = imported.map(({ key }) => key);
  // The order matters. The claims must be older than the records, and the summaries newer, or a write or a removal in
  // between would make a dot look misplaced.
  const { claims } = await calls.call(node, requestId, timeoutMs, { kind: 'absent', keys });
  const copies = await Promise.all(
    keys.map((key) => calls.call(node, requestId, timeoutMs, { kind: 'describe', key })),
  );
  const namespaces = [...new Set(keys.map(namespaceIdOf))];
  const { summaries } = await calls.call(node, requestId, timeoutMs, { kind: 'removed', namespaces });
  for (const [at, { key, dots }] of imported.entries()) {
    const stored = copies[at]?.vector;
    const known = stored?.size ? stored : summaries[namespaces.indexOf(namespaceIdOf(key))]?.vector;
    requireCovered(
      key,
      dots.filter((dot) => covers(claims, dot)),
      known,
    );
  }
}

/** `merged` are the dots that a replica has merged, and `known` the writes that it knows to belong to the key. */
function requireCovered(key: RecordKey, merged: readonly Dot[], known: VersionVector = EMPTY_VECTOR): void {
  const misplaced = merged.find((dot) => !covers(known, dot));
  if (!misplaced) return;
  throw invalidBody(
    'A record cannot be imported, because this cluster would discard its value as outdated: its version belongs to another key, to an earlier namespace of this name, or to a lost write. Write the value with a PUT instead.',
    { key: plainKeyOf(key), store: misplaced.store, sequence: misplaced.sequence },
  );
}

function rethrowUnreachable(error: unknown): never {
  throw error instanceof CallFailed ? unreachableError() : error;
}

function unreachableError(): MeridianError {
  return new MeridianError(
    'REPLICA_UNAVAILABLE',
    'An imported record cannot be validated, because no replica of its key can be reached. Nothing was written. Try again later.',
  );
}
