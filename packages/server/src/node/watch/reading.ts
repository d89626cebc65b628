import type { StoreId } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import { isAtOrBefore, laterOf, type Place } from '@meridian/core/replication/watch/place';
import { commonWatermark, isWalking, type Position, type Watermark } from '@meridian/core/replication/watch/position';
import type { FetchedPage } from './pages.ts';

/** What a source has vouched for with its last complete page. */
interface Vouched {
  readonly watermark: Watermark;
  readonly freshAtMs: number | null;
}

/** How far a watcher has got, or all watchers of a feed: the position for its cursor, and what its sources have vouched for. Immutable. */
export interface Reading {
  readonly position: Position;
  readonly vouched: ReadonlyMap<StoreId, Vouched>;
}

export function readingAt(position: Position): Reading {
  return { position, vouched: new Map() };
}

export function placeIn({ position }: Reading, source: StoreId): Place {
  return position.places.get(source) as Place;
}

export function withPlace({ position, vouched }: Reading, source: StoreId, place: Place): Reading {
  return { position: { ...position, places: new Map(position.places).set(source, place) }, vouched };
}

/** Call it before the watcher gets rows of which parts expire up to this time. */
export function withPartsUntil(reading: Reading, partsUntilMs: number): Reading {
  const { position } = reading;
  return partsUntilMs > (position.partsUntilMs ?? 0)
    ? { ...reading, position: { ...position, partsUntilMs } }
    : reading;
}

/** After all events of a page. `epoch` is the one in which this node has asked for it. */
export function afterPage(before: Reading, page: FetchedPage, epoch: number): Reading {
  const { source, to, freshAtMs } = page;
  assertContinues(before, page);
  const reading = withPlace(before, source, laterOf(placeIn(before, source), to));
  // Rows move in the index, so only its end proves that the watcher has all that the source had.
  if (!page.isComplete) return reading;
  const watermark = { sequences: new Map(page.watermark).set(source, to.sequence), epoch: Math.min(epoch, page.epoch) };
  const vouched = new Map(before.vouched).set(source, { watermark, freshAtMs });
  const { position } = reading;
  if (vouched.size < position.places.size || isWalking(position)) return { position, vouched };
  const common = commonWatermark([...vouched.values()].map((one) => one.watermark));
  return { position: { ...position, epoch: common.epoch, watermark: newerOf(position.watermark, common) }, vouched };
}

/** Checks a page before any of its events is sent. The rules are those of docs/internals/watch.md. */
function assertContinues({ position }: Reading, { source, from, reset, shownAtMs }: FetchedPage): void {
  const place = position.places.get(source);
  invariant(place !== undefined, 'rule 6 of watch: only the sources of a watcher vouch for its watermark');
  invariant(reset === null, 'rule 3 of watch: a watcher does not read on after its source has asked for a reset');
  invariant(
    from !== null && isAtOrBefore(from, place),
    'rule 10 of watch: a page begins no later than the place of any watcher that gets it',
  );
  invariant(shownAtMs >= place.timeMs - 1, 'rule 4 of watch: what has expired for a watcher is not shown to it again');
}

/** A node that has just started has no watermark yet. The watcher's own still holds then, because it has only gone on from there. */
function newerOf(before: Watermark | undefined, now: Watermark): Watermark {
  return before && now.sequences.size === 1 && before.sequences.size > 1 ? before : now;
}

/** The watcher has every write that any region had acknowledged this long ago. */
export function stalenessOf({ position, vouched }: Reading, nowMs: number): number | null {
  const times = [...position.places.keys()].map((source) => vouched.get(source)?.freshAtMs ?? null);
  return times.includes(null) ? null : Math.max(0, Math.ceil(nowMs - Math.min(...(times as number[]))));
}
