// Serializes an object whose fields were edited, in as many *versions* as it takes to show all concurrent writes.
//
// Say that stores A and B concurrently set `size` to 1 and 2. The two values are *rivals*, and B's wins. Readers get
// the winning version, with `size` 2, and a losing version with `size` 1. Each losing version belongs to one writer,
// its *party*: a store that edited fields, or the put that stored the whole object. It is the winning version with the
// party's losing values swapped in.
//
// A party's losing values normally fit in one version, its *main* version. They need further versions in two cases:
// - They are nested. If A's `a = 5` and A's `a.x = 1` both lose to `a = {x: 2}`, no one object can show both. The main
//   version has `a = 5`, and a version of `depth` 1 has `a.x = 1`.
// - They are inside a *lost object*, a nested object that has itself lost. If A and B conflict on `a.x`, and a put's
//   `a = 7` beats them both, the winning version has no `a.x` to swap.

import type { StoreId } from '../../base/ids.ts';
import { memoLimits } from '../../base/memo-limits.ts';
import { type Dot, dotText } from '../causality/dot.ts';
import { Memo } from '../objects/memo.ts';
import {
  type ConflictResolver,
  PUT_PARTY,
  type Removal,
  type ResolvedObject,
  type Rival,
} from '../objects/resolved-object.ts';
import { uncompressedSizeOf } from '../values/compressed-value.ts';
import { digestOfJson, digestOfText, NO_DIGEST } from '../values/digests.ts';
import { type Path, parseFieldPath } from '../values/paths.ts';
import type { VisibleValue } from './key-view.ts';
import { isMainLosingVersionOf, type LosingVersionId, mainVersionsFirst } from './losing-version.ts';

/** An object with its changes applied, serialized as JSON. */
export interface ObjectVersions {
  /** The object with the winner in each field. */
  readonly winner: Uint8Array;
  /** The paths of the fields in which concurrent writes disagree. */
  readonly conflicts: readonly (readonly string[])[];
  /** The removals that lost: the winner still has their fields. */
  readonly lostRemovals: readonly Removal[];
  /** A digest of the conflicting fields and the winner's values in them. Context tokens identify the version by it. */
  readonly digest: number;
  /** The losing versions, latest first. */
  readonly losers: readonly {
    readonly body: Uint8Array;
    readonly dot: Dot;
    readonly timeMs: number;
    readonly writer: StoreId;
    readonly loser: LosingVersionId;
    /** Whether one of this version's losing values is a nested object with edited fields. */
    readonly hasLostObject: boolean;
    readonly digest: number;
  }[];
}

/** A response lists at most this many conflicting fields, and as many deletes and removals that lost. */
export const CONFLICTS_LISTED_MAX = 1_000;

const versionsCache = new Memo<ObjectVersions>(
  16 * 1024 * 1024,
  ({ winner, losers }) => winner.length * (1 + losers.length),
);

/**
 * Serializes `object`, which consists of the stored values in `sources` and their field changes. Without `withLosers`,
 * only `winner` and `lostRemovals` are set. Results for large objects are cached, under a key made of all their inputs:
 * the stored values, the encoded field changes (`pages`), and the dots and times of the writes.
 */
export function serializedVersions(
  { sources }: VisibleValue,
  object: ResolvedObject,
  withLosers: boolean,
): ObjectVersions {
  const compute = (): ObjectVersions =>
    withLosers ? serializeAllVersions(object, sources[0]?.dot) : serializeWinnerOnly(object);
  const pages = object.changes.pagesOfFields(object.root.path).map(({ bytes }) => bytes);
  const bytes = pages.reduce(
    (sum, { length }) => sum + length,
    sources.reduce((sum, source) => sum + uncompressedSizeOf(source), 0),
  );
  if (bytes < memoLimits.objectsFromBytes) return compute();
  const writes = [...sources, ...object.changes.keyLevelChanges.slice(0, 1)].map(
    ({ dot, timeMs }) => `${dotText(dot)} ${timeMs}`,
  );
  const label = `${withLosers} ${object.type} ${sources.map(({ contentType }) => contentType).join()} ${writes.join()}`;
  return versionsCache.get(label, [...sources.map(({ body }) => body), ...pages], () => {
    const versions = compute();
    return { ...versions, winner: new Uint8Array(versions.winner) };
  });
}

/** Passes no `ConflictResolver` to `object.json`, which then picks the winner of each field. */
function serializeWinnerOnly(object: ResolvedObject): ObjectVersions {
  const lostRemovals: Removal[] = [];
  const winner = object.json(undefined, object.root, lostRemovals);
  return { winner, conflicts: [], lostRemovals, digest: NO_DIGEST, losers: [] };
}

/**
 * Serializes the winning version, and collects the losing rivals on the way. Then serializes the object once more for
 * each losing version. `put` is the dot of the put, if there is one.
 */
function serializeAllVersions(object: ResolvedObject, put: Dot | undefined): ObjectVersions {
  const paths = new Set<Path>();
  const losses = new Losses();
  const lostRemovals: Removal[] = [];
  const chooseWinner: ConflictResolver = (path, [first, ...others]) => {
    if (paths.size < CONFLICTS_LISTED_MAX) paths.add(path);
    // A store that set `a = 5` and then `a.x = 1` has two rivals for `a`: the number and an object. If both lose, the
    // object needs a separate version, so it is added as if it were inside itself.
    const isSecondLossOfParty = (loser: Rival) =>
      isEditedObject(loser) && others.some((one) => one !== loser && one.party === loser.party);
    for (const loser of others) losses.add(path, loser, isSecondLossOfParty(loser) ? path : undefined);
    // Serializing the winner does not visit a lost object. So serialize that object too, only to find its conflicts.
    const lostObject = isEditedObject(first)
      ? undefined
      : others.find((one) => one.party !== PUT_PARTY && isEditedObject(one));
    object.jsonOf(lostObject?.value, (innerPath, rivals) => {
      for (const loser of rivals.slice(1)) losses.add(innerPath, loser, path);
      return rivals[0] as Rival;
    });
    return first as Rival;
  };
  const { body: winner, digest } = serializeVersion(object, chooseWinner, lostRemovals);
  const losers = losses.all
    .toSorted((one, other) => other.latest.timeMs - one.latest.timeMs || mainVersionsFirst(one.loser, other.loser))
    .map((loss) => {
      const { loser, hasLostObject } = loss;
      const { dot, timeMs, writer } = loss.latest;
      // Losing versions should have distinct dots. The put's version normally has the dot of the edit that beat the put
      // (see `Rival.dot`). If that edit lost in another field, its store's main version may have the same dot. The
      // put's version then takes the put's own dot.
      const isDotTaken =
        isMainLosingVersionOf(PUT_PARTY, loser) &&
        dot.sequence === losses.mainVersionOf(dot.store)?.latest.dot.sequence;
      const version = serializeVersion(object, losses.resolverFor(loss));
      return { ...version, dot: isDotTaken && put ? put : dot, timeMs, writer, loser, hasLostObject };
    });
  return { winner, conflicts: [...paths].sort().map(parseFieldPath), lostRemovals, digest, losers };
}

/** Describes one losing version: whose it is, and what it has lost. */
interface Loss {
  readonly loser: LosingVersionId;
  /** The latest of the rivals that the version shows. It gives the version its dot and its time. */
  latest: Rival;
  hasLostObject: boolean;
  /** The paths of the lost objects that this version must show, to reach its losing values. */
  enclosingLostPaths: Set<Path> | undefined;
}

/** The losing rivals, grouped by the version that shows them. */
class Losses {
  readonly all: Loss[] = [];
  /**
   * Per party, a stack of the nested fields that it has lost, down to the last one added, such as [`a`, `a.x`]. A
   * field's position in the stack is its depth.
   */
  readonly #lossPaths = new Map<string, readonly Path[]>();
  /** The same for fields inside lost objects, whose depth is counted separately. */
  readonly #lossPathsInLostObjects = new Map<string, readonly Path[]>();
  /** By party and path, the version of each rival that is not in its party's main version. */
  readonly #nestedLosses = new Map<string, Loss>();

  /**
   * Assigns a losing rival to a version. Must be called for a field before the fields inside it. `within` is the path
   * of the lost object that contains the field. It equals `path` if the rival is that object itself.
   */
  add(path: Path, rival: Rival, within?: Path): void {
    const isInLostObject = Boolean(within);
    const loss = this.#findOrAddLoss(rival, isInLostObject, this.#recordLossPath(rival.party, path, isInLostObject));
    if (!isMainLosingVersionOf(rival.party, loss.loser) && within !== path)
      this.#nestedLosses.set(`${rival.party} ${path}`, loss);
    if (isEditedObject(rival)) loss.hasLostObject = true;
    if (within) loss.enclosingLostPaths = (loss.enclosingLostPaths ?? new Set<Path>()).add(within);
    if (rival.timeMs >= loss.latest.timeMs) loss.latest = rival;
  }

  mainVersionOf(party: string): Loss | undefined {
    return this.#find(party, false, 0);
  }

  /**
   * Chooses the values of one losing version. In each field, it takes the first of these that exists: the rival that
   * belongs to this version, a lost object with such a rival inside it, or the winner.
   */
  resolverFor(loss: Loss): ConflictResolver {
    return (path, rivals) =>
      rivals.findLast(
        ({ party }) => (this.#nestedLosses.get(`${party} ${path}`) ?? this.mainVersionOf(party)) === loss,
      ) ??
      rivals.find((one) => isEditedObject(one) && loss.enclosingLostPaths?.has(path)) ??
      (rivals[0] as Rival);
  }

  /** Pushes the field onto the party's stack, and returns its depth. */
  #recordLossPath(party: string, path: Path, isInLostObject: boolean): number {
    if (party === PUT_PARTY && !isInLostObject) return 0;
    const paths = isInLostObject ? this.#lossPathsInLostObjects : this.#lossPaths;
    const enclosingLossPaths = paths.get(party)?.filter((one) => one !== path && path.startsWith(one)) ?? [];
    paths.set(party, [...enclosingLossPaths, path]);
    return enclosingLossPaths.length;
  }

  #findOrAddLoss(rival: Rival, isInLostObject: boolean, depth: number): Loss {
    const { party } = rival;
    const existingLoss = this.#find(party, isInLostObject, depth);
    if (existingLoss) return existingLoss;
    const loss = {
      loser: { party, isInLostObject, depth },
      latest: rival,
      hasLostObject: false,
      enclosingLostPaths: undefined,
    };
    this.all.push(loss);
    return loss;
  }

  #find(party: string, isInLostObject: boolean, depth: number): Loss | undefined {
    for (const loss of this.all) {
      const { loser } = loss;
      if (loser.party === party && loser.isInLostObject === isInLostObject && loser.depth === depth) return loss;
    }
    return undefined;
  }
}

/** Whether the rival's value is an object to which changes still have to be applied, rather than finished JSON. */
function isEditedObject(rival: Rival | undefined): boolean {
  return rival?.value !== undefined && !(rival.value instanceof Uint8Array);
}

function serializeVersion(
  object: ResolvedObject,
  choose: ConflictResolver,
  lostRemovals?: Removal[],
): { readonly body: Uint8Array; readonly digest: number } {
  const choiceTexts: string[] = [];
  const chooseAndRecord: ConflictResolver = (path, rivals) => {
    const rival = choose(path, rivals);
    choiceTexts.push(`${path} ${digestOfJson(object.jsonOf(rival.value))}`);
    return rival;
  };
  const body = object.json(chooseAndRecord, object.root, lostRemovals);
  return { body, digest: digestOfText(choiceTexts.sort().join()) };
}
