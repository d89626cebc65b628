// The values that have lost where the last writer wins, and that no write has moved to the ledger yet.

import { sameBytes } from '../../base/bytes.ts';
import { sameDot } from '../causality/dot.ts';
import { nextTimeMs } from '../causality/hybrid-clock.ts';
import { isLive } from '../entries/record.ts';
import { PUT_PARTY } from '../objects/shown-object.ts';
import { digestOfJson } from '../values/digests.ts';
import { pathOf } from '../values/paths.ts';
import { storedAt } from '../values/stored-fields.ts';
import type { ShownKey, ShownValue, StoredValue } from './shown-key.ts';
import { ownVersionOf, type WholeValue, wholeValuesOf, winnerOf } from './whole-values.ts';

/** The live values that readers do not get where the last writer wins, apart from those that are in the record's ledger already. */
export function hiddenValues(key: ShownKey): readonly WholeValue[] {
  return [...losersOf(key), ...hiddenSiblings(key), ...lateValues(key)];
}

/** Those of `hiddenValues` that late changes make. The store that replaced them could not move them to the ledger. */
export function lateValues(key: ShownKey): readonly WholeValue[] {
  const { late } = key.parts;
  if (late.length === 0) return [];
  const all = wholeValuesOf(key.withLate());
  const values = [...changedWinner(key, all), ...all].filter(({ dot }) =>
    late.some((change) => sameDot(change.dot, dot)),
  );
  // The ledger keeps one value for each dot. That must be the loser, which nobody has read.
  return values.filter((value) => value === values.findLast(({ dot }) => sameDot(dot, value.dot)));
}

/** The stored winner as late changes would make it, under the dot of one. Nobody may have read them, if they had lost a conflict. */
function changedWinner({ values: [winner], parts }: ShownKey, withLate: readonly WholeValue[]): readonly WholeValue[] {
  const changed = winner?.sources[0] && withLate.find(({ dot }) => sameDot(dot, winner.dot));
  const change = parts.late.find((one) => one.kind === 'field' && !withLate.some(({ dot }) => sameDot(dot, one.dot)));
  if (!changed || !change || sameBytes(changed.body, winnerOf(winner).body)) return [];
  return [{ ...changed, dot: change.dot, timeMs: change.timeMs, writer: change.dot.store }];
}

/** All values of a key but the winner. The ledger recognizes those with a dot of their own, and the others are left out if it has them. */
export function losersOf(key: ShownKey, all = wholeValuesOf(key)): readonly WholeValue[] {
  return all.slice(1).filter((loser) => !needsNewDot(key, loser) || !isInLedger(key, loser, all));
}

/**
 * The ledger keeps one value for each dot, and of the versions of an object only that of an edit has a dot of its own. Releases up to 0.5.0
 * may have stored a put under that one too.
 */
export function needsNewDot({ record }: ShownKey, { version, dot, timeMs }: WholeValue): boolean {
  if (!version) return false;
  if (version.loser === undefined || version.loser === PUT_PARTY) return true;
  return record.ledger.some(({ sibling }) => sameDot(sibling.dot, dot) && sibling.timeMs !== timeMs);
}

/** Whether a live entry has the time of this version, and all the fields that it has lost. */
function isInLedger(key: ShownKey, loser: WholeValue, all: readonly WholeValue[]): boolean {
  const { record, showing } = key;
  const entries = record.ledger.filter(
    ({ sibling, keepUntilMs }) =>
      sibling.timeMs === loser.timeMs &&
      isLive(sibling, showing.nowMs) &&
      keepUntilMs > nextTimeMs(showing.nowMs, record),
  );
  const winner = all.find(({ version }) => version && loser.version && sameDot(version.of, loser.version.of));
  if (entries.length === 0 || !winner?.conflicts || winner === loser) return false;
  const { conflicts } = winner;
  const [won, lost] = [digestsAt(key, winner, conflicts), digestsAt(key, loser, conflicts)];
  return entries.some(({ sibling }) => {
    const kept = digestsAt(key, sibling as StoredValue, conflicts);
    return lost.length > 0 && lost.every((digest, at) => digest === won[at] || digest === kept[at]);
  });
}

function digestsAt(key: ShownKey, value: StoredValue, fields: readonly (readonly string[])[]): readonly number[] {
  const object = key.objectOf({ ...value, writer: value.dot.store, sources: [value] });
  if (typeof object !== 'object') return [];
  const paths = fields.map((names) => pathOf(object.type, names));
  const found = storedAt(object, paths);
  return paths.map((path) => digestOfJson(found.get(path)));
}

/** Those of `hiddenValues` that are stored as siblings of the winner, each with the changes applied. */
export function hiddenSiblings(key: ShownKey): readonly WholeValue[] {
  if (key.parts.siblings.length < 2) return [];
  const shown = key.values.flatMap(({ sources }) => sources);
  const isHidden = ({ sources: [source] }: ShownValue): boolean =>
    source !== undefined && !shown.some(({ dot }) => sameDot(dot, source.dot));
  return key.withLosers().values.filter(isHidden).map(ownVersionOf);
}
