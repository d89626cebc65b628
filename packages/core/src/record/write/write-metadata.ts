// Computes the causal metadata of a write (causality/causal-metadata.ts): what its client knew, for later merges.
// - the *incarnation*: the lifetime of the key, from its creation to its deletion or expiry, that the write belongs to;
// - `seen`: the writes that the client had seen;
// - `disputedPathDigests`: fields that only look unchanged. A client puts `status` from `new` to `cancelled`, and then
//   back to `new`. A concurrent field change (CRDT entry) that also started from `new` must still conflict with the
//   second put;
// - `winDigests`: field conflicts that earlier puts won. Put 1 sets `status` to `cancelled`, and wins against a
//   concurrent change to `paid`. Put 2 edits another field, and merely carries `cancelled` over. If a change from
//   `paid` to `shipped` then arrives, put 2 must lose to it, as put 1 would have. `UNKNOWN_DIGEST` in the list means
//   that any field may be such a win.
//
// A field change lists in `seenValueDots` the dots of the values that it overwrote, and has in `previousDigest` a
// digest of the field's previous content. A context's `extraDot` is the dot of the client's previous put, or of the
// single value that it read. In the second case, the context's `vector` may be empty. `coveringVector` combines both.
// A value's `sources` are the stored siblings behind it.

import { EMPTY_DIGEST_LIST, type Incarnation } from '../causality/causal-metadata.ts';
import { type Context, coveringVector, hasSeen, type SeenIncarnation } from '../causality/context.ts';
import { sameDot } from '../causality/dot.ts';
import { TIME_MS_MAX } from '../causality/hybrid-clock.ts';
import { covers, descends, EMPTY_VECTOR, join, type VersionVector } from '../causality/version-vector.ts';
import { type CrdtEntry, type FieldEntry, NEVER } from '../entries/crdt-entry.ts';
import { decodePageChanges } from '../entries/crdt-table.ts';
import type { VersionedRecord } from '../entries/record.ts';
import { digestOfWin, firstUnseen, PUT_PARTY, type Rival } from '../objects/shown-object.ts';
import { digestOfJson, digestOfText, UNKNOWN_DIGEST } from '../values/digests.ts';
import { JsonBase } from '../values/object-base.ts';
import type { Path } from '../values/paths.ts';
import { readStoredFields } from '../values/stored-fields.ts';
import type { KeyView, VisibleValue } from '../view/shown-key.ts';

/**
 * The maximum number of wins (`CausalMetadata.winDigests`) that a put passes on to the next put, at seven
 * bytes each. The latest wins are the most likely to conflict with another change.
 */
const WINS_MAX = 8;
/**
 * The default for a context without an incarnation, which comes from a record without causal metadata. It starts before
 * all others, and never ends: `endMs` is the expiry time that the client read, or 0 if it found the key deleted.
 */
const ANY_INCARNATION: SeenIncarnation = { firstMs: 0, endMs: NEVER };

/**
 * The incarnation that follows `former`, even if the wall clock is behind. An incarnation is identified by its creation
 * time. Concurrent creations count as one incarnation, with times from `firstMs` to `lastMs`.
 */
export function incarnationAfter(former: Incarnation, wallMs: number): Incarnation {
  const atMs = Math.min(Math.max(Math.floor(wallMs), former.lastMs > 0 ? former.lastMs + 1 : 0), TIME_MS_MAX);
  return { firstMs: atMs, lastMs: atMs };
}

/**
 * Say that a client reads a key at store A, and puts it at store B, which has not received the key. B would start a
 * new `incarnation`. This extends it back to the one that the client read, unless that has been deleted or has expired.
 */
export function joinReadIncarnation(
  incarnation: Incarnation,
  wallMs: number,
  { firstMs, endMs }: SeenIncarnation = ANY_INCARNATION,
): Incarnation {
  return endMs > wallMs && firstMs < incarnation.firstMs ? { firstMs, lastMs: incarnation.lastMs } : incarnation;
}

/**
 * Computes `CausalMetadata.seen`: the writes that the client has read, and those that their writers had seen. The
 * latter come from `context.inherited` and from the siblings that the client read, because the context's vector may
 * omit them. The result is only ever compared with changes (CRDT entries), so it is left empty if the key has certainly
 * never had any. A context with `totals` has read a counter, and so proves that there were changes.
 */
export function computeSeenWrites(
  record: VersionedRecord,
  context: Context | undefined,
  isPut: boolean,
): VersionVector {
  const clientView = context ?? record;
  let seen = context?.inherited ?? EMPTY_VECTOR;
  for (const { dot, causal } of record.siblings)
    if (causal?.seen.size && hasSeen(clientView, dot)) seen = join(seen, causal.seen);
  const hasHadChanges = record.changes || context?.totals || record.siblings.some(({ causal }) => causal?.seen.size);
  // A store cannot determine whether the key has had changes if it lacks some of what the client has
  // read, or if a value is from a release that wrote no causal metadata.
  const cannotTell =
    context && (!descends(record.vector, clientView.vector) || record.siblings.some(({ causal }) => !causal));
  const mayHaveHadChanges = hasHadChanges || (isPut && cannotTell);
  return seen.size > 0 || mayHaveHadChanges ? join(seen, clientView.vector) : seen;
}

/**
 * Computes `CausalMetadata.disputedPathDigests`, as digests of paths. A field is disputed if the value that this put
 * replaces had modified it (`new` to `cancelled`), concurrently with a change that the client has not seen (`new` to
 * `paid`).
 */
export function findDisputedFields(key: KeyView, context: Context): readonly number[] {
  // Each field edit also leaves a *stamp*, an entry with its dot. A client that has seen all stamps has missed no edit.
  if (key.parts.stamps.every(({ dot }) => covers(context.vector, dot))) return EMPTY_DIGEST_LIST;
  const { object, sources: [replacedValue] = [] } = findValueClientRead(key, context) ?? {};
  if (!object || !replacedValue) return EMPTY_DIGEST_LIST;
  const unseen = decodePageChanges(key.parts.table.pagesOfFields(object.root.path)).filter(
    (change): change is FieldEntry => change.kind === 'field' && !covers(context.vector, change.dot),
  );
  const stored = readStoredFields(
    object,
    unseen.map(({ path }) => path),
  );
  const { seen = EMPTY_VECTOR, disputedPathDigests = EMPTY_DIGEST_LIST } = replacedValue.causal ?? {};
  const isDisputed = (change: FieldEntry): boolean => {
    // If both the value and the change are in the format of release 0.4.0, there is no record of whether
    // the client has read an earlier change.
    if (!change.incarnation && !replacedValue.causal) return false;
    // A change carries its field's history. This is the oldest change in that history that the client has not seen.
    const firstUnseenChange = firstUnseen(change, context.vector);
    // The client has read the field again since the replaced value was written.
    if (firstUnseenChange !== firstUnseen(change, seen)) return false;
    // The change was made after that value, not concurrently with it.
    if (
      change.seenValueDots.some((dot) => sameDot(dot, replacedValue.dot)) &&
      (firstUnseenChange === change || !context.extraDot)
    )
      return false;
    return (
      disputedPathDigests.includes(digestOfText(change.path)) ||
      firstUnseenChange?.previousDigest !== digestOfJson(stored.get(change.path))
    );
  };
  return [...new Set(unseen.filter(isDisputed).map(({ path }) => digestOfText(path)))];
}

/**
 * Computes `CausalMetadata.winDigests`: the result of `knownWins`, plus `UNKNOWN_DIGEST` if that list may be
 * incomplete. It may be if this store lacks some of what the client has read, or if the client has not read all of
 * `hiddenWrites`: the writes that this put supersedes under last-writer-wins.
 */
export function collectEarlierWins(
  { vector, changes, siblings }: VersionedRecord,
  context: Context,
  hiddenWrites: VersionVector,
  viewOfKey: () => KeyView,
): readonly number[] {
  const identifiedWins =
    changes || siblings.some(({ causal }) => causal?.winDigests.length)
      ? knownWins(viewOfKey(), context)
      : EMPTY_DIGEST_LIST;
  // A client that sends the context of its previous put has not read again. If the wins of that put were unknown, so
  // are this put's wins. With a `valueSelector`, `extraDot` names a value that the client read, not its previous put.
  const { extraDot, valueSelector } = context;
  const previousPut =
    extraDot && valueSelector === undefined ? siblings.find(({ dot }) => sameDot(dot, extraDot)) : undefined;
  const isKnown =
    descends(vector, coveringVector(context)) && !previousPut?.causal?.winDigests.includes(UNKNOWN_DIGEST);
  // The context of a single value does not show what else its client has read.
  const hasReadHidden = descends(context.vector.size > 0 ? coveringVector(context) : vector, hiddenWrites);
  return isKnown && hasReadHidden ? identifiedWins : [...identifiedWins, UNKNOWN_DIGEST];
}

/**
 * The `winDigests` of the value that this put replaces, plus one for each field in which that value has itself won
 * against a change that the client has seen.
 */
function knownWins(key: KeyView, context: Context): readonly number[] {
  const { object, sources: [replacedValue] = [] } = findValueClientRead(key, context) ?? {};
  const inheritedWins = replacedValue?.causal?.winDigests.filter((win) => win !== UNKNOWN_DIGEST) ?? EMPTY_DIGEST_LIST;
  if (object?.type !== 'json' || !replacedValue) return inheritedWins;
  const mayHaveLost = (one: CrdtEntry): boolean =>
    one.kind === 'field' &&
    covers(context.vector, one.dot) &&
    !one.seenValueDots.some((dot) => sameDot(dot, replacedValue.dot));
  const rivals = decodePageChanges(key.parts.table.pagesOfFields(object.root.path)).filter(mayHaveLost);
  if (rivals.length === 0) return inheritedWins;
  // Serialize the object as readers see it, and collect the conflicting fields that `replacedValue` wins.
  // `PUT_PARTY` means that the winning content is the stored value's, not a change's.
  const wonPaths: Path[] = [];
  const visibleJson = object.json((path, [winner]) => {
    if (winner?.party === PUT_PARTY) wonPaths.push(path);
    return winner as Rival;
  });
  const winningContents = readStoredFields(
    { root: { path: object.root.path, base: new JsonBase(visibleJson) } },
    wonPaths,
  );
  const wins = rivals.flatMap(({ path, dot }) =>
    winningContents.has(path) ? digestOfWin(path, digestOfJson(winningContents.get(path)), dot) : [],
  );
  return [...inheritedWins, ...wins].slice(-WINS_MAX);
}

function findValueClientRead(key: KeyView, context: Context): VisibleValue | undefined {
  const { record, viewOptions } = key;
  const { values } = viewOptions.isLww && record.siblings.length > 1 ? key.withLosers() : key;
  return (
    values.find(({ dot }) => context.extraDot && sameDot(dot, context.extraDot)) ??
    values.find(({ dot }) => hasSeen(context, dot))
  );
}
