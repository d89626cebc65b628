// What a cursor says, and how a watcher goes on from it at any node. docs/internals/watch.md explains the rules.

import {
  type NamespaceId,
  NO_SEQUENCE,
  type Sequence,
  type StoreId,
  type StoreName,
  storeNameOf,
} from '../../base/ids.ts';
import type { VersionVector } from '../../record/causality/version-vector.ts';
import type { SourceOffset } from './offset.ts';

/** Why a watcher gets the whole state. */
export const RESET_REASONS = ['start', 'cursor', 'removed', 'namespace', 'disk', 'layout', 'no-cut', 'clock'] as const;
export type ResetReason = (typeof RESET_REASONS)[number];

/** For each store, a sequence up to which the watcher has all that this store has, or something later. */
export interface Watermark {
  readonly sequences: VersionVector;
  /** The phase of the layout in which that was found. */
  readonly epoch: number;
}

/** What a node and a cursor must agree on, for the cursor's offsets to mean the same to both. */
export interface Basis {
  readonly namespace: NamespaceId;
  readonly isLww: boolean;
  /** The fingerprint of the cluster file. It decides the layout until the first change online, after which `epoch` is above 0. */
  readonly file: number;
  readonly epoch: number;
  /** A hash of which source each partition has. */
  readonly assignment: number;
  /** The ids of all stores that hold the namespace. */
  readonly ids: readonly StoreId[];
}

/** All that a watcher needs to resume. A cursor is its signed text. */
export interface Checkpoint extends Basis {
  /** The offset in each source. */
  readonly offsets: ReadonlyMap<StoreId, SourceOffset>;
  readonly watermark: Watermark | undefined;
  /** Until this time, a part of a key that the watcher holds may expire while the rest stays. Cursors of release 0.4.0 do not say. */
  readonly partsUntilMs?: number | undefined;
}

/** How a node reads a namespace at the moment. */
export interface View extends Basis {
  /** The stores that it reads. Each key has one of them as its source. */
  readonly sources: readonly StoreId[];
  /** From this epoch on, the layout has changed at most once. So a source that has the same keys as then has had them throughout. */
  readonly staysFromEpoch: number;
  /** From this epoch on, the stores that serve now have got all writes of their keys. */
  readonly movesFromEpoch: number;
  /** Whether the store is retired, or has left the layout and no longer counts. */
  readonly standingOf: (id: StoreId) => 'retired' | 'left' | 'present';
}

/** What a node knows of a watcher whose keys are all in one partition. Its view has only the source of that partition. */
export interface Focus {
  /** The replicas of the partition. `undefined` while the layout changes. */
  readonly replicas: readonly StoreName[] | undefined;
  /** The assignment of all partitions, of which the view is a part. Cursors of release 0.8.0 have that one. */
  readonly wholeAssignment: number | undefined;
}

export type CursorAction =
  | { readonly kind: 'reset'; readonly reason: ResetReason }
  | { readonly kind: 'stays' | 'moves'; readonly checkpoint: Checkpoint };

/** Decides whether a watcher goes on at its offsets, moves to other stores, or needs the whole state. */
export function cursorActionFor(checkpoint: Checkpoint, view: View, focus?: Focus): CursorAction {
  if (checkpoint.namespace !== view.namespace || checkpoint.isLww !== view.isLww) return reset('namespace');
  if (checkpoint.epoch === 0 && checkpoint.file !== view.file) return reset('layout');
  // The watcher may hold writes that were lost with that disk, and no event would take them back.
  const replicas = checkpoint.epoch === view.epoch ? focus?.replicas : undefined;
  const heldItsKeys = (id: StoreId): boolean => replicas?.includes(storeNameOf(id)) ?? true;
  if (checkpoint.ids.some((id) => isLost(id, view) && heldItsKeys(id))) return reset('disk');
  const known = checkpoint.ids.filter((id) => view.standingOf(id) === 'present' && !isLost(id, view));
  const basis = { ...basisOf(view), ids: [...new Set([...view.ids, ...known])], partsUntilMs: checkpoint.partsUntilMs };
  const { offsets, watermark } = checkpoint;
  const isAssignedAlike = checkpoint.assignment === view.assignment || checkpoint.assignment === focus?.wholeAssignment;
  const hasSameSources = isAssignedAlike && view.sources.every((id) => offsets.has(id));
  if (hasSameSources && checkpoint.epoch >= view.staysFromEpoch) {
    const kept = new Map([...offsets].filter(([id]) => view.sources.includes(id)));
    return { kind: 'stays', checkpoint: { ...basis, epoch: checkpoint.epoch, offsets: kept, watermark } };
  }
  if (!watermark || !view.sources.every((id) => watermark.sequences.has(id))) return reset('no-cut');
  if (watermark.epoch < view.movesFromEpoch) return reset('layout');
  const timeMs = Math.min(...[...offsets.values()].map((offset) => offset.timeMs));
  const offsetIn = (id: StoreId): SourceOffset => ({
    sequence: watermark.sequences.get(id) as Sequence,
    timeMs,
    expiredUpTo: NO_SEQUENCE,
    untraced: null,
    walkFrom: null,
  });
  // The watermark is used up. The new sources may show older values, so it is no longer true that the watcher has all up to it.
  return {
    kind: 'moves',
    checkpoint: { ...basis, offsets: new Map(view.sources.map((id) => [id, offsetIn(id)])), watermark: undefined },
  };
}

function reset(reason: ResetReason): CursorAction {
  return { kind: 'reset', reason };
}

function isLost(id: StoreId, view: View): boolean {
  const name = storeNameOf(id);
  return view.standingOf(id) === 'retired' || view.ids.some((now) => now !== id && storeNameOf(now) === name);
}

export function basisOf({ namespace, isLww, file, epoch, assignment, ids }: Basis): Basis {
  return { namespace, isLww, file, epoch, assignment, ids };
}

export function isWalking({ offsets }: Checkpoint): boolean {
  return [...offsets.values()].some(({ walkFrom }) => walkFrom !== null);
}

/** Whether a part of a key that the watcher holds may expire after its offsets. */
export function awaitsPartialExpiry({ offsets, partsUntilMs = Number.POSITIVE_INFINITY }: Checkpoint): boolean {
  return [...offsets.values()].some(({ timeMs }) => timeMs <= partsUntilMs);
}

/** What holds for all keys, if each of these watermarks holds for the keys of one source. */
export function commonWatermark(watermarks: readonly Watermark[]): Watermark {
  const sequences = new Map<StoreId, Sequence>();
  for (const id of watermarks[0]?.sequences.keys() ?? []) {
    const lowest = Math.min(...watermarks.map((watermark) => watermark.sequences.get(id) ?? -1));
    if (lowest >= 0) sequences.set(id, lowest as Sequence);
  }
  return { sequences, epoch: Math.min(...watermarks.map(({ epoch }) => epoch)) };
}
