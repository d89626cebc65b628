import type { ObjectType } from '@meridian/core/record/values/object-types';
import {
  type Count,
  type Fact,
  type FieldChange,
  type Form,
  firstUnseen,
  hasFound,
  ofKind,
  sumOf,
  type Written,
} from './facts.ts';
import {
  canonical,
  counted,
  type Fields,
  isObject,
  isSame,
  isWithin,
  type Json,
  type Path,
  withField,
} from './values.ts';

type Change = FieldChange | Count;

/** Somebody who wants a field to hold `to`: a store by its changes, or the PUT. */
interface Rival {
  readonly party: string;
  readonly step: number;
  readonly to: Json | undefined;
  /** An object with the changes that win inside it. */
  readonly withInner?: Json | undefined;
  readonly decideInner?: (pick: Pick) => unknown;
}

/** Picks one of the rivals for a field. They have different values, and the winner comes first. */
type Pick = (rivals: readonly [Rival, ...Rival[]], path: Path) => Rival;

export interface DecidedObject {
  /** The object that wins, and then one more for each party that has lost a field. */
  readonly versions: readonly Fields[];
  /** The parties that have lost. */
  readonly losers: readonly string[];
  readonly conflicts: readonly string[];
  /** Those of the conflicts that the PUT wins. */
  readonly wonByPut: readonly string[];
  /** For each version, what its rivals show in the fields that are in conflict. */
  readonly names: readonly string[];
  /** The object if the PUT wins wherever it competes. */
  readonly asPut: () => Fields;
}

const PUT = 'the PUT';
const WINNER: Pick = ([winner]) => winner;
const AS_PUT: Pick = (rivals) => rivals.find(({ party }) => party === PUT) ?? rivals[0];

/** Rule 7: applies the changes of fields, the latest first, to a value or to nothing. */
export function decideObject(
  type: ObjectType,
  put: Written | undefined,
  form: Form | undefined,
  changes: readonly Change[],
): DecidedObject {
  const object = new ChangedObject(type, put, form?.past ?? new Set());
  const held = form && 'fields' in form.value ? form.value.fields : {};
  const names: string[] = [];
  const version = (pick: Pick) => {
    const picked: string[] = [];
    const fields = object.members([], held, changes, (rivals, path) => {
      const rival = pick(rivals, path);
      picked.push(`${path.join('.')} ${canonical(rival.withInner ?? rival.to)}`);
      return rival;
    });
    names.push(picked.sort().join());
    return fields;
  };
  const conflicts = new Set<string>();
  const losers: (Rival & { readonly path: Path; readonly within?: Path })[] = [];
  const wonByPut: string[] = [];
  const winner = version(([first, ...others], path) => {
    conflicts.add(path.join('.'));
    if (first.party === PUT) wonByPut.push(path.join('.'));
    // A store that has lost the field with a value and with an object has a version for each.
    for (const one of others) {
      const isSecond = isObject(one.to) && others.some((other) => other !== one && other.party === one.party);
      losers.push({ ...one, path, ...(isSecond && { party: `${one.party} within`, within: path }) });
    }
    // The conflicts inside an object that has lost to something else have versions of their own.
    const lostObject = others.find(({ to, party }) => isObject(to) && party !== PUT && !isObject(first.to));
    lostObject?.decideInner?.(([best, ...rest], inner) => {
      losers.push(...rest.map((one) => ({ ...one, party: `${one.party} within`, path: inner, within: path })));
      return best;
    });
    return first;
  });
  // What a store has lost inside a field that it has lost as a whole is in a further version.
  const partyOf = (rival: Rival, path: Path): string => {
    const { party } =
      losers.find(
        (one) => one.party === `${rival.party} within` && one.within !== one.path && one.path.join() === path.join(),
      ) ?? rival;
    const own = losers.filter((one) => one.party === party && party !== PUT && isWithin(path, one.path));
    const outer = new Set(own.map((one) => one.path.length));
    return outer.has(path.length) && outer.size > 1 ? `${party} ${outer.size - 1}` : party;
  };
  const ranked = losers.map((one) => ({ step: one.step, party: partyOf(one, one.path) }));
  const parties = new Set(
    ranked
      .sort((one, other) => other.step - one.step || one.party.localeCompare(other.party))
      .map(({ party }) => party),
  );
  const hasLostWithin = (party: string, path: Path) =>
    losers.some((one) => one.within?.join() === path.join() && partyOf(one, one.path) === party);
  const lost = [...parties].map((party) =>
    version(
      (rivals, path) =>
        rivals.findLast((one) => partyOf(one, path) === party) ??
        rivals.find(({ to }) => isObject(to) && hasLostWithin(party, path)) ??
        rivals[0],
    ),
  );
  const paths = [...conflicts].sort();
  return {
    versions: [winner, ...lost],
    names,
    losers: [...parties],
    conflicts: paths,
    wonByPut,
    asPut: () => object.members([], held, changes, AS_PUT),
  };
}

class ChangedObject {
  readonly #type: ObjectType;
  readonly #put: Written | undefined;
  readonly #past: Form['past'];

  constructor(type: ObjectType, put: Written | undefined, past: Form['past']) {
    this.#past = past;
    this.#type = type;
    this.#put = put;
  }

  members(path: Path, held: Fields, below: readonly Change[], pick: Pick): Fields {
    let fields = held;
    for (const name of new Set(below.map((change) => change.path[path.length] as string))) {
      const within = below.filter((change) => change.path[path.length] === name);
      fields = withField(fields, [name], this.#field([...path, name], fields[name], within, pick));
    }
    return fields;
  }

  #field(path: Path, held: Json | undefined, within: readonly Change[], pick: Pick): Json | undefined {
    const here = within.filter((change) => change.path.length === path.length);
    const below = within.filter((change) => change.path.length > path.length);
    const whole = (to: Json | undefined, how: Pick) => (isObject(to) ? this.members(path, to, below, how) : to);
    const isRead = (change: Change) => change.kind === 'field' && this.#past.has(change);
    const sets = ofKind(here, 'field');
    const unread = this.#rivals(
      path,
      held,
      sets.filter((set) => !isRead(set)),
      below.filter((one) => !isRead(one)),
    );
    // What the client of the PUT had read can only lose.
    const makesObject = unread.some(({ to }) => isObject(to)) ? undefined : below.find(givesValue);
    const all = [
      ...unread,
      ...sets.filter((set) => isRead(set) && !isObject(set.to)).map((set) => rivalOf(set, set.to)),
      ...(makesObject ? [rivalOf(makesObject, {})] : []),
    ];
    const written = ({ to, party }: Rival) => whole(to, party === PUT ? AS_PUT : WINNER);
    const rivals = all.filter(
      (rival) => rival === all.find((one) => one === rival || isSame(written(one), written(rival))),
    );
    const [first, second] = rivals as [Rival, ...Rival[]];
    const named = (rival: Rival) => ({
      ...rival,
      withInner: whole(rival.to, WINNER),
      decideInner: (how: Pick) => whole(rival.to, how),
    });
    const value = whole((second ? pick([named(first), ...rivals.slice(1).map(named)], path) : first).to, pick);

    const counts = ofKind(here, 'count');
    const [latest] = counts;
    if (!latest) return value;
    const sum = sumOf(counts);
    const isLoser = counted(this.#type, first.to, sum) === undefined;
    const alone = { party: latest.store, step: latest.step, to: counted(this.#type, undefined, sum) };
    return (
      counted(this.#type, value, sum) ?? (isLoser ? pick([{ ...first, party: PUT, to: value }, alone], path).to : value)
    );
  }

  /** The winner comes first. Objects are without the changes below them. */
  #rivals(
    path: Path,
    held: Json | undefined,
    sets: readonly FieldChange[],
    below: readonly Change[],
  ): readonly Rival[] {
    const ofPut = { party: PUT, step: this.#put?.step ?? 0, to: held };
    const makesObject = sets.find(({ to }) => isObject(to)) ?? below.find(givesValue);
    const latest = sets[0] ?? makesObject;
    if (!latest || (sets.length === 0 && isObject(held))) return [ofPut];

    const hasPutChanged = held !== undefined && !this.#isAccepted(path, held, sets, below);
    const areJoined =
      hasPutChanged &&
      isObject(held) &&
      sets.some((set) => isObject(set.to) && hasFound(firstUnseen(set, this.#past), undefined));
    const rivals = [
      ...(makesObject ? [rivalOf(makesObject, areJoined ? held : {})] : []),
      ...sets.filter(({ to }) => to !== undefined && !isObject(to)).map((set) => rivalOf(set, set.to)),
    ];
    if (rivals.length === 0) rivals.push(rivalOf(latest, undefined));
    if (!hasPutChanged || areJoined) return rivals;
    const isCarried = (change: Fact) =>
      this.#put?.lacksWins ||
      this.#put?.wins.some(
        (win) =>
          win.against === change &&
          win.against.path.length === path.length &&
          isSame(win.held, this.#ofPut(path, held, below)),
      );
    const isStale = sets.some(({ earlier }) =>
      earlier.some(({ change }) => !this.#past.has(change) || isCarried(change)),
    );
    return ofPut.step > latest.step && !isStale ? [ofPut, ...rivals] : [...rivals, ofPut];
  }

  /** Whether one of these changes had seen the PUT, or the PUT has left the field alone or has written the same. */
  #isAccepted(path: Path, held: Json, sets: readonly FieldChange[], below: readonly Change[]): boolean {
    const now = this.#ofPut(path, held, below);
    const isLeftAlone = (set: FieldChange) =>
      hasFound(firstUnseen(set, this.#past), now) && !this.#put?.disputed.includes([set.type, ...path].join());
    return sets.some((set) => this.#sawPut(set) || isLeftAlone(set) || isSame(now, set.to));
  }

  /** What the PUT has in a field, with the changes below it that had seen the PUT. */
  #ofPut(path: Path, held: Json | undefined, below: readonly Change[]): Json | undefined {
    return isObject(held)
      ? this.members(
          path,
          held,
          ofKind(below, 'field').filter((set) => this.#sawPut(set)),
          WINNER,
        )
      : held;
  }

  #sawPut({ saw }: FieldChange): boolean {
    return saw.has(this.#put as Written);
  }
}

function rivalOf({ store, step }: Change, to: Json | undefined): Rival {
  return { party: store, step, to };
}

export function givesValue(change: Change): boolean {
  return change.kind === 'count' || change.to !== undefined;
}
