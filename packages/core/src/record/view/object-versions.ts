import type { StoreId } from '../../base/ids.ts';
import { memoLimits } from '../../base/memo-limits.ts';
import { type Dot, dotText } from '../causality/dot.ts';
import { Memo } from '../objects/memo.ts';
import { type Choose, PUT_PARTY, type Removal, type Rival, type ShownObject } from '../objects/shown-object.ts';
import { plainBytesOf } from '../values/compressed-value.ts';
import { digestOfJson, digestOfText, NO_DIGEST } from '../values/digests.ts';
import { namesIn, type Path } from '../values/paths.ts';
import type { ShownValue } from './shown-key.ts';

/** An object with changes, written out as JSON. */
export interface ObjectVersions {
  /** The object with the winner in each field. */
  readonly winner: Uint8Array;
  /** The paths of the fields in which concurrent writes disagree. */
  readonly conflicts: readonly (readonly string[])[];
  /** The removals of fields that the winner has nevertheless. */
  readonly lostRemovals: readonly Removal[];
  /** `Version.digest` of the winner. */
  readonly digest: number;
  /** The object once more for each party that has lost, with the fields that it has lost. The latest comes first. */
  readonly losers: readonly {
    readonly body: Uint8Array;
    readonly dot: Dot;
    readonly timeMs: number;
    readonly writer: StoreId;
    readonly party: string;
    readonly hasLostObject: boolean;
    readonly digest: number;
  }[];
}

/** An answer names at most this many fields that are in conflict, and as many overruled removals. */
export const CONFLICTS_NAMED_MAX = 1_000;

const remembered = new Memo<ObjectVersions>(
  16 * 1024 * 1024,
  ({ winner, losers }) => winner.length * (1 + losers.length),
);

/** Writes out the object of a value. Without `withLosers`, only the winner and `lostRemovals` are set. */
export function writtenOut({ sources }: ShownValue, object: ShownObject, withLosers: boolean): ObjectVersions {
  const compute = (): ObjectVersions => (withLosers ? versionsOf(object, sources[0]?.dot) : winnerAlone(object));
  const pages = object.changes.pagesOfFields(object.root.path).map(({ bytes }) => bytes);
  const bytes = pages.reduce(
    (sum, { length }) => sum + length,
    sources.reduce((sum, source) => sum + plainBytesOf(source), 0),
  );
  if (bytes < memoLimits.objectsFromBytes) return compute();
  const writes = [...sources, ...object.changes.ofKey.slice(0, 1)].map(
    ({ dot, timeMs }) => `${dotText(dot)} ${timeMs}`,
  );
  const label = `${withLosers} ${object.type} ${sources.map(({ contentType }) => contentType).join()} ${writes.join()}`;
  return remembered.get(label, [...sources.map(({ body }) => body), ...pages], () => {
    const versions = compute();
    return { ...versions, winner: new Uint8Array(versions.winner) };
  });
}

function winnerAlone(object: ShownObject): ObjectVersions {
  const lostRemovals: Removal[] = [];
  const winner = object.json(undefined, object.root, lostRemovals);
  return { winner, conflicts: [], lostRemovals, digest: NO_DIGEST, losers: [] };
}

function versionsOf(object: ShownObject, put: Dot | undefined): ObjectVersions {
  const paths = new Set<Path>();
  const losses = new Losses();
  const lostRemovals: Removal[] = [];
  const chooseWinner: Choose = (path, [first, ...others]) => {
    if (paths.size < CONFLICTS_NAMED_MAX) paths.add(path);
    // A store can lose a field twice: if it has set `a` to a number and then set `a.x`, both the number and the object can lose.
    const isSecond = (loser: Rival) =>
      isNode(loser) && others.some((one) => one !== loser && one.party === loser.party);
    for (const loser of others) losses.add(path, loser, isSecond(loser) ? path : undefined);
    const lostObject = isNode(first) ? undefined : others.find((one) => one.party !== PUT_PARTY && isNode(one));
    object.jsonOf(lostObject?.value, (inner, rivals) => {
      for (const loser of rivals.slice(1)) losses.add(inner, loser, path);
      return rivals[0] as Rival;
    });
    return first as Rival;
  };
  const { body: winner, digest } = versionOf(object, chooseWinner, lostRemovals);
  const losers = [...losses.latest]
    .sort(
      ([party, one], [next, other]) => other.timeMs - one.timeMs || party.split(' ').length - next.split(' ').length,
    )
    .map(([party, { dot, timeMs, writer }]) => {
      // A put and a merge can each lose a field to the other. Their versions must still have different dots.
      const isTaken = party === PUT_PARTY && dot.sequence === losses.latest.get(dot.store)?.dot.sequence;
      const [version, hasLostObject] = [versionOf(object, losses.choiceOf(party)), losses.withObject.has(party)];
      return { ...version, dot: isTaken && put ? put : dot, timeMs, writer, party, hasLostObject };
    });
  return { winner, conflicts: [...paths].sort().map(namesIn), lostRemovals, digest, losers };
}

/**
 * The rivals that have lost, by the version that shows them. A store has one version, unless it has lost a field and also one inside the
 * object that has won there. One version cannot show both, so the inner loser counts as another party. So does a loser inside an object that
 * has lost as a whole.
 */
class Losses {
  /** The latest loser of each party. */
  readonly latest = new Map<string, Rival>();
  readonly withObject = new Set<string>();
  /** For each store, the paths of its losses from the root down to its last one. */
  readonly #outer = new Map<string, readonly Path[]>();
  readonly #innerParties = new Map<string, string>();
  /** The parties that have lost inside an object that has lost too, each with the path of that object. */
  readonly #lostObjects = new Set<string>();

  /** Call it for a field before the fields inside it. `within` is the path of an object around it that has lost. */
  add(path: Path, loser: Rival, within?: Path): void {
    let party = within ? `${loser.party} within` : loser.party;
    if (party !== PUT_PARTY) {
      const outer = this.#outer.get(party)?.filter((one) => one !== path && path.startsWith(one)) ?? [];
      this.#outer.set(party, [...outer, path]);
      if (outer.length > 0) party += ` ${outer.length}`;
    }
    if (party !== loser.party && within !== path) this.#innerParties.set(`${loser.party} ${path}`, party);
    if (isNode(loser)) this.withObject.add(party);
    if (within) this.#lostObjects.add(`${party} ${within}`);
    if (loser.timeMs >= (this.latest.get(party)?.timeMs ?? 0)) this.latest.set(party, loser);
  }

  choiceOf(party: string): Choose {
    return (path, rivals) =>
      rivals.findLast((one) => (this.#innerParties.get(`${one.party} ${path}`) ?? one.party) === party) ??
      rivals.find((one) => isNode(one) && this.#lostObjects.has(`${party} ${path}`)) ??
      (rivals[0] as Rival);
  }
}

function isNode(rival: Rival | undefined): boolean {
  return rival?.value !== undefined && !(rival.value instanceof Uint8Array);
}

function versionOf(
  object: ShownObject,
  choose: Choose,
  lost?: Removal[],
): { readonly body: Uint8Array; readonly digest: number } {
  const chosen: string[] = [];
  const chooseAndNote: Choose = (path, rivals) => {
    const rival = choose(path, rivals);
    chosen.push(`${path} ${digestOfJson(object.jsonOf(rival.value))}`);
    return rival;
  };
  const body = object.json(chooseAndNote, object.root, lost);
  return { body, digest: digestOfText(chosen.sort().join()) };
}
