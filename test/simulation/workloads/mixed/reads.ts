import { type Context, SELECT_BY_DOT } from '@meridian/core/record/causality/context';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import { digestOfText } from '@meridian/core/record/values/digests';
import { buildFieldPath } from '@meridian/core/record/values/paths';
import type { ReturnedValue } from '@meridian/server/node/service/key-values';
import { contextIn } from '../../cluster/requests.ts';
import { describeShown, describeVector, type KeyHistory, SHOWN } from './key-history.ts';
import type { KeptContext } from './operation.ts';
import { type Count, type Fact, formOf, ofKind, type Seen, standing } from './oracle/facts.ts';
import { fromBody, NEVER, numberIn, type Shown, text } from './oracle/values.ts';
import type { Extent } from './spy.ts';

/** Older ones are forgotten. */
const CONTEXTS_KEPT = 12;

/** A key as somebody has seen it. */
export interface Moment {
  readonly vector: VersionVector;
  readonly nowMs: number;
  /** The bodies of its values, if it was read. */
  readonly spellings?: readonly string[];
}

export function shownOf(value: ReturnedValue): Shown {
  const conflicts = value.conflicts?.map((path) => path.join('.')).sort();
  return {
    value: fromBody(typeof value.fields === 'object' && 'toValue' in value.fields ? value.fields.toValue() : value),
    endMs: value.expiresAtMs ?? NEVER,
    conflicts,
    spelling: Buffer.from(value.body).toString(),
  };
}

/** The values of a result must be those that the writes in its context make, at some time during the read. */
export function checkRead(
  history: KeyHistory,
  { context, values }: { readonly context: string; readonly values: readonly ReturnedValue[] },
  extent: Extent,
  { startedAtMs, nowMs }: { readonly startedAtMs: number; readonly nowMs: number },
  node: string,
): Moment {
  const { vector } = contextIn(history.key, context);
  const got = values.map(shownOf);
  const moment = { vector, nowMs, spellings: got.map(({ spelling = '' }) => spelling) };
  if (!history.isJudged) return moment;
  const writes = history.writesIn(vector);
  const rejected = writes.find(({ told }) => told === 'refused')?.dot;
  if (rejected)
    throw history.broken(8, `has the write ${rejected.store}:${rejected.sequence}, whose client was refused`);
  const describe = (shown: readonly Shown[]) => describeShown(within(extent, shown));
  const ends = writes.flatMap(({ facts }) => facts.flatMap((fact) => ('endMs' in fact ? fact.endMs - 1 : [])));
  const times = [nowMs, ...ends.filter((endMs) => endMs >= startedAtMs && endMs < nowMs)];
  const line = describe(got);
  const atMs = times.find((one) => describe(history.shownIn(vector, one)) === line);
  history.tell(nowMs, `  ${node} reads ${line} on ${describeVector(vector)}`);
  if (atMs !== undefined) return { ...moment, nowMs: atMs };
  throw history.broken(SHOWN, `shows ${line} at ${node}, and not ${describe(history.shownIn(vector, nowMs))}`);
}

function within(extent: Extent, values: readonly Shown[]): readonly Shown[] {
  if (extent === 'winner') return values.slice(0, 1).map(({ value, endMs }) => ({ value, endMs }));
  if (extent === 'end of winner') return within('ends', values.slice(0, 1));
  return extent === 'ends' ? values.map(({ endMs }) => ({ value: text(''), endMs })) : values;
}

export function seenIn(history: KeyHistory, vector: VersionVector): Seen {
  return { facts: new Set(history.writesIn(vector).flatMap(({ facts }) => facts)) };
}

/** The increments that a write has replaced without having them. A client that has seen that write has seen them too. */
function markedCounts({ writes }: KeyHistory, seen: Seen, { totals, fieldTotals }: Context): readonly Fact[] {
  const known = writes.filter(({ facts }) => facts.some((fact) => seen.facts.has(fact)));
  const replaced = new Set(known.flatMap(({ replaces }) => replaces));
  return writes.flatMap(({ dot, facts }) =>
    facts.filter((fact) => {
      if (fact.kind !== 'count' || !replaced.has(fact)) return false;
      const ofPath = fact.type ? fieldTotals?.get(digestOfText(buildFieldPath(fact.type, fact.path))) : totals;
      return dot.sequence <= (ofPath?.get(dot.store)?.sequence ?? 0);
    }),
  );
}

/** The increments of each store and field whose last one was replaced, and was seen by the put of another value but not by that of `own`. */
function takenBySiblings(counts: readonly Count[], own: Fact | undefined, facts: readonly Fact[]): ReadonlySet<Fact> {
  const isTaken = (count: Count): boolean => {
    const puts = ofKind(facts, 'value', 'tombstone').filter((one) =>
      (one.kind === 'value' ? formOf(one, facts) : one).past?.has(count),
    );
    return !facts.includes(count) && puts.length > 0 && !puts.some((one) => one === own);
  };
  const groups = Map.groupBy(
    counts.toSorted((one, other) => one.order - other.order),
    ({ store, path }) => [store, ...path].join(),
  );
  return new Set([...groups.values()].filter((group) => isTaken(group.at(-1)!)).flat());
}

export function keepContext(history: KeyHistory, { token, seen, ...rest }: KeptContext): void {
  const { contexts, key } = history;
  if (contexts.at(-1)?.token === token) return;
  const context = contextIn(key, token);
  const { totals, fieldTotals, vector, valueSelector, incarnation } = context;
  const [past, isOfOne] = [seenIn(history, vector).facts, valueSelector === SELECT_BY_DOT];
  const facts = new Set([...(isOfOne ? past : seen.facts), ...markedCounts(history, seen, context)]);
  const hasTotals = Boolean(totals?.size || fieldTotals);
  const namesOnlyOwn = valueSelector === undefined && vector.size === 0 && !totals?.size;
  const inherited = context.inherited && seenIn(history, context.inherited).facts;
  contexts.push({
    ...rest,
    token,
    seen: { ...seen, facts, past, inherited, incarnation, isOfOne, hasTotals, namesOnlyOwn },
  });
  if (contexts.length > CONTEXTS_KEPT) contexts.shift();
}

function expiresAsRead(
  history: KeyHistory,
  vector: VersionVector,
  values: readonly ReturnedValue[],
): boolean | undefined {
  if (values.length === 0 || values.some(({ expiresAtMs }) => expiresAtMs === null)) return false;
  // Under last writer wins, a hidden value may never expire.
  const mayHide = history.isLww && ofKind(history.factsIn(vector), 'value', 'tombstone').length > 1;
  return mayHide ? undefined : true;
}

/** Keeps the context of each value of a read, and then that of the whole read. */
export function keepContextsOf(
  history: KeyHistory,
  { vector, nowMs }: Moment,
  token: string,
  values: readonly ReturnedValue[],
): void {
  const where = describeVector(vector);
  const expires = expiresAsRead(history, vector, values);
  for (const [at, whole] of history.shownIn(vector, nowMs).entries()) {
    const { value, base, changes, version } = whole;
    const own = values[at]?.context;
    if (!own) continue;
    const { valueSelector } = contextIn(history.key, own);
    const isNamed = valueSelector !== undefined && valueSelector !== SELECT_BY_DOT;
    const type = value.type === 'text' ? undefined : value.type;
    const mayCount = type !== undefined || numberIn(value) !== undefined;
    const counts = ofKind([...seenIn(history, vector).facts], 'count').filter((one) => mayCount && one.type === type);
    const seen = isNamed
      ? { facts: new Set(counts), named: value, spelling: Buffer.from(values[at]!.body).toString() }
      : {
          facts: valueSelector ? seenIn(history, vector).facts : new Set([...(base ? [base] : []), ...changes]),
          own: base,
          version,
          type,
          countsOfSiblings: takenBySiblings(counts, base, standing(history.writesIn(vector))),
        };
    keepContext(history, {
      token: own,
      seen,
      winner: value,
      expires,
      text: `with the context of ${describeShown([whole])} in ${where}`,
    });
  }
  keepContext(history, {
    token,
    seen: seenIn(history, vector),
    winner: values[0] && fromBody(values[0]),
    expires,
    text: `with the context ${where}`,
  });
}
