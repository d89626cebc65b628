import { covers, sameVector } from '@meridian/core/record/causality/version-vector';
import { decodeVector } from '@meridian/core/record/codec/record-codec';
import type { LedgerItem } from '@meridian/server/node/service/namespaces';
import type { PortableRecord } from '@meridian/server/node/service/replication';
import { isWhole } from '../../cluster/member.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import { SimulatedDisk } from '../../ports/simulated-store.ts';
import type { EventualJudge } from './eventual-judge.ts';
import type { Exemption } from './exemptions.ts';
import type { Front, Route } from './front.ts';
import { describeShown, type KeyHistory, SHOWN } from './key-history.ts';
import { isFailure, type Operation } from './operation.ts';
import { type Loser, losersAmong } from './oracle/effect.ts';
import { ofKind } from './oracle/facts.ts';
import { hiddenValues, wholeValues } from './oracle/shown.ts';
import { describe, fieldOf, isObject, isSame, type Path, type Shown } from './oracle/values.ts';
import { shownOf } from './reads.ts';

/** So many of a store's latest changes are exported. */
const EXPORTED = 40;

/** Lists the ledger of a key at a replica. It must have every live value that has lost. Returns a request that restores one of them. */
export async function checkLedger(
  front: Front,
  judge: EventualJudge,
  history: KeyHistory,
  route: Route,
  random: SeededRandom,
): Promise<Operation | undefined> {
  const { member, namespace } = route;
  // A store of its own responds at once, so its record is the one on its disk.
  if (!(member.disk instanceof SimulatedDisk) || !isWhole(member) || !judge.holdersOf(history).includes(member))
    return undefined;
  const held = await member.process?.store.get(history.key);
  if (!held || member.process?.node.layoutProgress.phase !== 'stable') return undefined;
  const [vector, nowMs] = [decodeVector(held), front.nowMs];
  let items: readonly LedgerItem[] = [];
  const reply = await front.send({ ...route, level: 'eventual' }, async ({ service, options }) => {
    items = (await service.ledger.list(namespace, history.name, options)).items;
    return null;
  });
  if (isFailure(reply) || front.nowMs !== nowMs || !history.isJudged) return undefined;

  const facts = history.factsIn(vector);
  const moved = history.writesIn(vector).flatMap(({ dot, ledger }) => (covers(history.removed, dot) ? [] : ledger));
  const listed = items.map(({ value }) => shownOf(value));
  const isDue = (loser: Loser) => loser.endMs > nowMs && !isListed(loser, listed);
  const loosen = (name: Exemption, loser: Loser, looser: Loser): Loser => {
    const isNeeded = isDue(loser) && !isDue(looser);
    return isNeeded && !history.exempt(name, true) ? loser : looser;
  };
  const losers: readonly Loser[] = [
    ...losersAmong(wholeValues(facts, nowMs, true))
      .map((loser) => loosen('ledger-earlier-form', asListedBeside(loser, []), asListedBeside(loser, moved)))
      .map((loser) => loosen('ledger-field-lost-before', loser, withoutFieldsLostBefore(loser, moved))),
    ...hiddenValues(facts, nowMs),
    ...moved
      .map((loser, at) => loosen('ledger-field-lost-before', loser, withoutFieldsLostBefore(loser, moved.slice(0, at))))
      .map((loser) => loosen('ledger-earliest-end', loser, withEarliestEnd(loser, moved))),
  ];
  const hasOtherForm = (loser: Loser) => formsOf(loser, moved).some((form) => isListed(form, listed));
  const missing = losers.find((loser) => isDue(loser) && !history.exempt('ledger-either-form', hasOtherForm(loser)));
  if (missing)
    throw history.broken(
      SHOWN,
      `has lost ${describeShown([missing])}, but its ledger at ${member.name} has ${describeShown(listed)}`,
    );
  if (items.length === 0 || random.chance(0.1)) return undefined;

  const { id, value: seen } = random.pick(items);
  const { value, endMs } = shownOf(seen);
  return {
    text: `${history.name}: restore ${describe(value)} from the ledger`,
    keys: [history.name],
    hasLooseEnd: true,
    send: async ({ service, options }) => {
      const now = await member.process?.store.get(history.key);
      // The same id may stand for another value by now.
      if (!now || !sameVector(decodeVector(now), vector)) return '-CHANGED';
      await service.ledger.restore(namespace, history.name, id, { ...options, level: 'eventual' });
      return 'done';
    },
    play: (draftOf) => {
      draftOf(history.name).take({ kind: 'put', value, endMs });
      return 'done';
    },
  };
}

/** A version of an object that is still in conflict is listed whole, unless an earlier form of it is in the ledger and stands for it. */
function asListedBeside({ lostAt, ...loser }: Loser, moved: readonly Loser[]): Loser {
  return lostAt && moved.some(({ base }) => base === loser.base) ? { ...loser, lostAt } : loser;
}

/** If two stores move the same value to the ledger at once, one entry stays, with the TTL that its store knew. */
function withEarliestEnd(loser: Loser, moved: readonly Loser[]): Loser {
  const hasLostWhole = !!loser.base && !loser.lostAt;
  const hasLostSame = ({ value, lostAt }: Loser): boolean =>
    lostAt
      ? lostAt.some(
          (path) =>
            loser.lostAt?.some((own) => own.join() === path.join()) &&
            isSame(fieldOf(value, path), fieldOf(loser.value, path)),
        )
      : hasLostWhole;
  const same = moved.filter((one) => one.base === loser.base && (hasLostSame(one) || isSame(one.value, loser.value)));
  return { ...loser, endMs: Math.min(loser.endMs, ...same.map(({ endMs }) => endMs)) };
}

/** A value that lost as a whole is listed once, with the later changes that the store which moved it had got. */
function formsOf(loser: Loser, moved: readonly Loser[]): readonly Loser[] {
  if (loser.lostAt || !loser.base) return [loser];
  return [loser, ...moved.filter(({ base, lostAt }) => base === loser.base && !lostAt)];
}

/** A write has one entry in the ledger, its first. What it has lost is there with the increments and edits of members of that moment. */
function withoutFieldsLostBefore(loser: Loser, earlier: readonly Loser[]): Loser {
  const isListedAs = (first: Loser, path: Path): boolean => {
    const [both, isHere] = [[first, loser], (other: Path) => other.join() === path.join()];
    const isCounted = both.some(({ changes = [] }) => ofKind(changes, 'count').some((count) => isHere(count.path)));
    // With its increments, the field of the first may be the same as the winner's.
    if (isCounted && first.loser !== undefined && first.loser === loser.loser) return first.base === loser.base;
    return (
      first.base === loser.base &&
      !!first.lostAt?.some(isHere) &&
      both.every(({ value }) => isObject(fieldOf(value, path)))
    );
  };
  const isNew = (path: Path) => !earlier.some((one) => isListedAs(one, path));
  return loser.lostAt ? { ...loser, lostAt: loser.lostAt.filter(isNew) } : loser;
}

function isListed({ value, lostAt }: Loser, listed: readonly Shown[]): boolean {
  if (!lostAt) return listed.some((one) => describe(one.value) === describe(value));
  return lostAt.every((path) => listed.some((one) => isSame(fieldOf(one.value, path), fieldOf(value, path))));
}

/** Reads the latest records of a namespace from the change feed of one node, and imports them at another. That adds no write. */
export async function exportAndImport(front: Front, from: Route, to: Route): Promise<void> {
  const since = Math.max(0, (from.member.process?.store.sequence ?? 0) - EXPORTED);
  let records: readonly PortableRecord[] = [];
  await front.send(from, async ({ service, options }) => {
    const { changes } = await service.changeFeed.after(since, EXPORTED, from.namespace, options);
    records = JSON.parse(JSON.stringify(changes.map(({ record }) => record)));
    return null;
  });
  if (records.length === 0) return;
  await front.send(
    to,
    async ({ service, options }) => (await service.recordImport.importRecords(records, options)).applied,
  );
}
