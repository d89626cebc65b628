// Computes the *causal metadata* that is stored with a put or delete: what its client knew.
//
// A put replaces a whole object, while a partial update adds a *change*: a CRDT entry, such as "set `status` from `new`
// to `paid`". If a put and a change are concurrent, readers decide the field by these rules:
// 1. If the put still has `new`, its client left the field alone, and the change applies.
// 2. If the put modified the field, and missed one change of it, the later write wins.
// 3. If the put modified the field, and missed several changes of it, the put loses.
// To apply the rules, readers must know which changes the put had seen (`computeSeenWrites`). A put also erases the
// value that it replaces, so it must pass on two facts about that value (`findDisputedFields`, `collectEarlierWins`).
// See "Deciding a field" in docs/internals/changes.md.
//
// The metadata also names the write's *incarnation*: one lifetime of the key, from creation to deletion or expiry. That
// keeps the changes of a former lifetime out of the current one.
//
// The client's `Context` says what it has read. Besides a `vector`, it may have an `extraDot`, which names one value:
// the client's previous put, or the one sibling that it wants to replace. In the second case, `vector` may be empty.

import { EMPTY_DIGEST_LIST, type Incarnation } from '../causality/causal-metadata.ts';
import { type Context, coveringVector, hasSeen, type SeenIncarnation } from '../causality/context.ts';
import { sameDot } from '../causality/dot.ts';
import { TIME_MS_MAX } from '../causality/hybrid-clock.ts';
import { covers, descends, EMPTY_VECTOR, join, type VersionVector } from '../causality/version-vector.ts';
import { type CrdtEntry, type FieldEntry, NEVER } from '../entries/crdt-entry.ts';
import { decodePageChanges } from '../entries/crdt-table.ts';
import type { VersionedRecord } from '../entries/record.ts';
import { digestOfWin, firstUnseen, PUT_PARTY, type Rival } from '../objects/resolved-object.ts';
import { digestOfJson, digestOfText, UNKNOWN_DIGEST } from '../values/digests.ts';
import { JsonBase } from '../values/object-base.ts';
import type { Path } from '../values/paths.ts';
import { readStoredFields } from '../values/stored-fields.ts';
import type { KeyView, VisibleValue } from '../view/key-view.ts';

/**
 * How many wins (see `collectEarlierWins`) a put passes on, at seven bytes each. The latest are kept, because they are
 * the most likely to matter.
 */
const WINS_MAX = 8;
/** Assumed if the client read a record without causal metadata: it starts before all others, and never ends. */
const ANY_INCARNATION: SeenIncarnation = { firstMs: 0, endMs: NEVER };

/**
 * A new incarnation, which starts after `former` even if the wall clock is behind. `firstMs` and `lastMs` are both its
 * creation time. They differ only in an incarnation that joins concurrent creations of the key.
 */
export function incarnationAfter(former: Incarnation, wallMs: number): Incarnation {
  const atMs = Math.min(Math.max(Math.floor(wallMs), former.lastMs > 0 ? former.lastMs + 1 : 0), TIME_MS_MAX);
  return { firstMs: atMs, lastMs: atMs };
}

/**
 * Extends `incarnation` back to the start of the one that the client read, unless that one has ended (`endMs`). Say
 * that a client reads a key at store A, and puts it at store B, which has not received the key. B starts a new
 * incarnation, although the put continues the old one.
 */
export function joinReadIncarnation(
  incarnation: Incarnation,
  wallMs: number,
  { firstMs, endMs }: SeenIncarnation = ANY_INCARNATION,
): Incarnation {
  return endMs > wallMs && firstMs < incarnation.firstMs ? { firstMs, lastMs: incarnation.lastMs } : incarnation;
}

/**
 * The writes that the client has seen: directly (its vector), or through the writers of the values that it read.
 * Readers compare the result only with changes, so it stays empty if the key has certainly never had any.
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
  // A context has `totals` if its client read a counter, and increments are changes too.
  const hasHadChanges = record.changes || context?.totals || record.siblings.some(({ causal }) => causal?.seen.size);
  // Past changes may have left no trace here: this store may lack some of what the client read, or a value may have no
  // causal metadata.
  const cannotTell =
    context && (!descends(record.vector, clientView.vector) || record.siblings.some(({ causal }) => !causal));
  const mayHaveHadChanges = hasHadChanges || (isPut && cannotTell);
  return seen.size > 0 || mayHaveHadChanges ? join(seen, clientView.vector) : seen;
}

/**
 * Finds the *disputed* fields, which count as modified by this put even if they look untouched, and returns the digests
 * of their paths. For example:
 * 1. A client puts `status` from `new` to `cancelled`. Concurrently, a change sets it from `new` to `paid`.
 * 2. Without having seen `paid`, the client puts `new` again, which replaces `cancelled`.
 * The second put has the content that the change started from, so readers would think that it left the field alone. A
 * field is therefore disputed if the replaced value had modified it, concurrently with a change that the client has not
 * seen.
 */
export function findDisputedFields(key: KeyView, context: Context): readonly number[] {
  // A shortcut: the *stamps* hold the dots of the latest field changes. A client that has seen them has missed none.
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
    // If neither write has causal metadata, it is unknown what the client had read.
    if (!change.incarnation && !replacedValue.causal) return false;
    // A change lists the earlier changes of its field. The first that the client has not seen started from the content
    // that the client read, whose digest is its `previousDigest`.
    const firstUnseenChange = firstUnseen(change, context.vector);
    // The client has read the field again since the replaced value was written, so that value no longer matters.
    if (firstUnseenChange !== firstUnseen(change, seen)) return false;
    // The change's writer had seen the replaced value, so the two are not concurrent. An earlier unseen change still
    // may be, but that is considered only for a context with an `extraDot`.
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
 * Lists the *wins* that this put inherits, as digests. A win is a field in which an earlier put beat a concurrent
 * change. It keeps this put from winning with content that it merely carried over:
 * 1. Put P sets `status` to `cancelled`, and beats a concurrent change to `paid`, because P is later.
 * 2. Put Q has read both. It modifies another field, keeps `cancelled`, and replaces P.
 * 3. A change from `paid` to `shipped` arrives. P has now missed two changes, so `cancelled` must lose.
 * Q has missed only one change, and could win by being later. The inherited win makes Q lose in P's place.
 *
 * If the list may be incomplete, `UNKNOWN_DIGEST` is added, and readers treat every field as an inherited win. That
 * happens if this store lacks some of what the client read, or if the client has not read all `hiddenWrites`: the
 * writes that this put supersedes under last writer wins.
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
  // Without a `valueSelector` (which picks one of several values to replace), `extraDot` may be the client's previous
  // put. The client has not read since that put, so if its list was incomplete, this list is too.
  const { extraDot, valueSelector } = context;
  const previousPut =
    extraDot && valueSelector === undefined ? siblings.find(({ dot }) => sameDot(dot, extraDot)) : undefined;
  const isKnown =
    descends(vector, coveringVector(context)) && !previousPut?.causal?.winDigests.includes(UNKNOWN_DIGEST);
  // An empty vector does not say what the client has read, so assume that it has read this store's record.
  const hasReadHidden = descends(context.vector.size > 0 ? coveringVector(context) : vector, hiddenWrites);
  return isKnown && hasReadHidden ? identifiedWins : [...identifiedWins, UNKNOWN_DIGEST];
}

/**
 * The wins that the replaced value had inherited, followed by its own wins against changes that the client has seen.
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
  // Serializing the object reports each field in conflict. `PUT_PARTY` means that `replacedValue` wins the field.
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

/**
 * The value that the client read, and that this put replaces. It is found even if it has lost under last writer wins.
 * Its `object` has the changes applied, and its `sources` are the stored siblings that it was built from.
 */
function findValueClientRead(key: KeyView, context: Context): VisibleValue | undefined {
  const { record, viewOptions } = key;
  const { values } = viewOptions.isLww && record.siblings.length > 1 ? key.withLosers() : key;
  return (
    values.find(({ dot }) => context.extraDot && sameDot(dot, context.extraDot)) ??
    values.find(({ dot }) => hasSeen(context, dot))
  );
}
