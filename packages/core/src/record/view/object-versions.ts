// Serializes an object with field changes: the winning version, and one version per party that lost a field conflict.
// Stores A and B concurrently set `size` to 1 and 2, and B wins. The two values are *rivals*. The winning version has
// `size` 2, and A's version has `size` 1. A *party* is a writer: a store that edited fields, or the put that stored the
// object. "Lost" and "loss" always refer to such a conflict.
// A *lost object* is a nested object that has lost the conflict for its field, and so is not part of the winner.
// If A's `a = 5` and A's `a.x = 1` both lose, one version cannot show both. `a = 5` is then in A's *main* version, and
// `a.x = 1` gets a further version. So a `LosingVersionId` has the party, a `depth` (0 for `a = 5`, 1 for `a.x = 1`),
// and whether the conflict is inside a lost object.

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
} from '../objects/shown-object.ts';
import { uncompressedSizeOf } from '../values/compressed-value.ts';
import { digestOfJson, digestOfText, NO_DIGEST } from '../values/digests.ts';
import { type Path, parseFieldPath } from '../values/paths.ts';
import { isMainLosingVersionOf, type LosingVersionId, mainVersionsFirst } from './losing-party.ts';
import type { VisibleValue } from './shown-key.ts';

/** An object with its changes applied, serialized as JSON. */
export interface ObjectVersions {
  /** The object with the winner in each field. */
  readonly winner: Uint8Array;
  /** The paths of the fields in which concurrent writes disagree. */
  readonly conflicts: readonly (readonly string[])[];
  /** The removals that lost: the winner still has their fields. */
  readonly lostRemovals: readonly Removal[];
  /** A digest of the conflicting fields and the winner's values in them. Contexts identify a version by it. */
  readonly digest: number;
  /** One additional version of the object per losing party, with that party's values in the fields that it lost. Latest first. */
  readonly losers: readonly {
    readonly body: Uint8Array;
    readonly dot: Dot;
    readonly timeMs: number;
    readonly writer: StoreId;
    readonly loser: LosingVersionId;
    /** Whether one of the values that the party lost with is an object that field changes have built or modified. */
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
 * Serializes the object of a value, whose `sources` are the stored siblings behind it. Without `withLosers`, only the
 * winner and `lostRemovals` are set. The result is cached if the object takes at least `objectsFromBytes`.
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

function serializeAllVersions(object: ResolvedObject, put: Dot | undefined): ObjectVersions {
  const paths = new Set<Path>();
  const losses = new Losses();
  const lostRemovals: Removal[] = [];
  const chooseWinner: ConflictResolver = (path, [first, ...others]) => {
    if (paths.size < CONFLICTS_LISTED_MAX) paths.add(path);
    // A store can lose a field twice: if it has set `a` to a number and then set `a.x`, both the number and the object can lose.
    const isSecondLossOfParty = (loser: Rival) =>
      isEditedObject(loser) && others.some((one) => one !== loser && one.party === loser.party);
    for (const loser of others) losses.add(path, loser, isSecondLossOfParty(loser) ? path : undefined);
    // If an edited object has lost this field, serialize it only to collect the conflicts inside it.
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
      // The put's losing version normally borrows the dot of the edit that it lost to. But if that edit has lost
      // another field, the edit's losing version has that dot already. The put's version then uses the put's own dot.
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
  /** The paths of the losing objects inside which this party has lost a field. */
  enclosingLostPaths: Set<Path> | undefined;
}

/** The losing rivals, grouped by the version that shows them. */
class Losses {
  readonly all: Loss[] = [];
  /** Per party, the path of the loss that was added last, after the paths of the enclosing fields that it lost too. */
  readonly #lossPaths = new Map<string, readonly Path[]>();
  /** The same for losses inside lost objects, whose depth is counted separately. */
  readonly #lossPathsInLostObjects = new Map<string, readonly Path[]>();
  /** By party and path, the version of each rival that is not in its party's main version. */
  readonly #nestedLosses = new Map<string, Loss>();

  /** Must be called for a field before the fields inside it. `within` is the path of an enclosing object that has lost. */
  add(path: Path, rival: Rival, within?: Path): void {
    const isInLostObject = Boolean(within);
    const loss = this.#findOrAddLoss(rival, isInLostObject, this.#recordLossPath(rival.party, path, isInLostObject));
    if (!isMainLosingVersionOf(rival.party, loss.loser) && within !== path)
      this.#nestedLosses.set(`${rival.party} ${path}`, loss);
    if (isEditedObject(rival)) loss.hasLostObject = true;
    if (within) loss.enclosingLostPaths = (loss.enclosingLostPaths ?? new Set<Path>()).add(within);
    if (rival.timeMs >= loss.latest.timeMs) loss.latest = rival;
  }

  /** The party's version that is not in a lost object, and has depth 0. */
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

  /** Remembers the path of a loss, and returns its `LosingVersionId.depth`. */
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
