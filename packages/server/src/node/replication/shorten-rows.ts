import type { RecordKey } from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { DeltaRows } from '@meridian/core/protocol/extra-fields';
import type { RowEntries } from '@meridian/core/protocol/message-fields';
import { DELTAS_SINCE } from '@meridian/core/protocol/protocol';
import { sequenceIn } from '@meridian/core/record/causality/version-vector';
import { decodeVector } from '@meridian/core/record/codec/record-codec';
import { deltaOf } from '@meridian/core/replication/delta';
import type { Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../store/context.ts';
import { baseIn, gatewayOf } from './row-sources.ts';

export type ShortenDependencies = Pick<
  NodeContext,
  'bootstrap' | 'catalog' | 'hashes' | 'links' | 'localStore' | 'peers' | 'self' | 'store' | 'upgrade'
>;

interface ShortRow {
  readonly delta: Uint8Array;
  readonly isAtNeighbour: boolean;
}

/** The deltas of rows that go to several followers. `null` if a row has none. */
const deltasOfCommits = new WeakMap<Uint8Array, Uint8Array | null>();

/**
 * Replaces the large rows of a batch for another region by deltas, where the follower should have a base:
 * - A changed record builds on the one that it has replaced.
 * - A register builds on its own value, which consensus has already brought to the follower.
 * - Any other row builds on itself if a neighbour of the follower gets it whole, or has it already. So it crosses to a region once.
 *
 * Returns `undefined` if all rows stay whole. `expand-rows.ts` has the other end.
 */
export function shortenRows(
  context: ShortenDependencies,
  follower: Pick<Peer, 'region' | 'storeName'>,
  isBootstrap: boolean,
  whole: RowEntries,
): { readonly rows: RowEntries; readonly deltas: DeltaRows } | undefined {
  const { links, self, store, upgrade } = context;
  if (follower.region === self.region || !upgrade.isOn(DELTAS_SINCE)) return undefined;
  const deltas: DeltaRows[number][] = [];
  const rows = whole.map((entry, at) => {
    const [key, row] = entry;
    const short = row.length >= links.limits.deltasFromBytes && shortRow(context, follower, isBootstrap, key, row);
    if (!short) return entry;
    const hasSequence = short.isAtNeighbour && !isRegisterBytes(row);
    deltas.push([at, short.isAtNeighbour, hasSequence ? sequenceIn(decodeVector(row), store.id) : 0]);
    return [key, short.delta] as const;
  });
  return deltas.length > 0 ? { rows, deltas } : undefined;
}

function shortRow(
  context: ShortenDependencies,
  { region, storeName }: Pick<Peer, 'region' | 'storeName'>,
  isBootstrap: boolean,
  key: RecordKey,
  row: Uint8Array,
): ShortRow | undefined {
  const { hashes, localStore } = context;
  if (!isBootstrap) {
    let delta = deltasOfCommits.get(row);
    if (delta === undefined) {
      const base = isRegisterBytes(row) ? baseIn(row) : localStore.replaced.baseOf(row);
      delta = (base && deltaOf(base, row, hashes.bytes)) ?? null;
      if (base) deltasOfCommits.set(row, delta);
    }
    if (delta) return { delta, isAtNeighbour: false };
  }
  if ((gatewayOf(context, key, region) ?? storeName) === storeName) return undefined;
  const base = baseIn(row);
  const delta = base && deltaOf(base, row, hashes.bytes);
  return delta && { delta, isAtNeighbour: true };
}
