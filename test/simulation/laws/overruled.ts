// The law about deletes and removals that lose. Like the others, it knows only what clients have sent and read.

import type { Exempt } from './exemptions.ts';
import { FIELDS, type Workload } from './histories.ts';
import { begins, holds, type View, type Write } from './laws.ts';

/** What a read fails to list as overruled, and what it lists without a reason. */
export function* complaintsOfOverruled(
  workload: Workload,
  writes: readonly Write[],
  view: View,
  exempt: Exempt,
): Generator<string> {
  const { values, all, overruled } = view;
  const [winner] = values;
  if (!winner) return;
  for (const { at, path } of overruled) {
    const field = path.at(-1);
    const mayRemove = (one: Write) => (field ? (one.isWhole && !one.deletes) || isRemoval(one) : one.deletes);
    const hasRival = (one: Write) => writes.some((other) => other !== one && !other.deletes && mayRace(one, other));
    if (!writes.some((one) => one.at === at && mayRemove(one) && hasRival(one)))
      yield `no removal of [${path.join()}] at ${at} has met another write`;
    if (field && field !== 'inner' && winner.body[field] === undefined) yield `the removal of ${field} has not lost`;
  }

  for (const write of writes) {
    const isListed = (field?: string) => overruled.some(({ at, path }) => at === write.at && path.at(-1) === field);
    const after = writes.filter((one) => one.met.has(write) || one.saw.has(write));
    // Whoever writes the key whole, or creates it anew, has decided.
    if (after.some((one) => one.isWhole || begins(one))) continue;
    const isOfOtherKey = () =>
      exempt(
        'removal-of-another-key',
        writes.some((one) => begins(one) && !write.met.has(one)),
      );
    if (write.deletes && !isListed() && !isOfOtherKey()) yield `${write.name} has lost without a trace`;
    for (const field of FIELDS) {
      if (winner.body[field] === undefined || write.before.values[0]?.body[field] === undefined) continue;
      if (after.some(({ sets, remakesInner }) => sets?.includes(field) || remakesInner)) continue;
      // A put without a context removes the fields that it lacks.
      const isLeftOut = write.isWhole && !write.deletes && !write.body && write.facts[0]?.field !== field;
      const isRemoved = isRemoval(write) && write.sets?.includes(field);
      const isShown = write.facts.every((fact) => holds(winner.body, fact));
      if (!isRemoved && !(isLeftOut && isShown)) continue;
      if (isListed(field) || (workload.isNested && isListed('inner'))) continue;
      const addsField = ({ sets, before }: Write) =>
        sets?.includes(field) && before.values[0]?.body[field] === undefined;
      const isBesidePut =
        all.length > 1 || writes.some((one) => one !== write && one.isWhole && !one.deletes && !write.met.has(one));
      if (exempt('left-out-field-beside-put', isLeftOut && isBesidePut) || isOfOtherKey()) continue;
      if (!exempt('left-out-field-set-anew', isLeftOut && writes.some((one) => addsField(one) && !write.met.has(one))))
        yield `${write.name} has lost ${field} without a trace`;
    }
  }
}

function isRemoval({ sets, facts }: Write): boolean {
  return sets !== undefined && facts.length === 0;
}

/** A write surely follows another only if both its client and its replica had that, and it is meant for all values. */
function mayRace(one: Write, other: Write): boolean {
  const follows = (later: Write, first: Write) => later.saw.has(first) && later.met.has(first) && !later.isPart;
  return !follows(one, other) && !follows(other, one);
}
