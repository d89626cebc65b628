import type { StoreId } from '@meridian/core/base/ids';
import { decodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { proposerIdFor } from '@meridian/core/consensus/paxos/ballot';
import type { Accept } from '@meridian/core/consensus/paxos/messages';
import { describe, expect, it } from 'vitest';
import { startRequest } from '../../runtime/deadline.ts';
import { Sleeps } from '../../runtime/sleeps.ts';
import type { NodeContext } from '../../store/context.ts';
import { ChosenFlags } from './chosen/chosen-flags.ts';
import type { UnfinishedProposals } from './chosen/unfinished-proposals.ts';
import { VisibleRegister } from './chosen/visible-register.ts';
import { type AcceptorAlone, KEY, onAcceptor } from './durable-acceptor.testing.ts';
import { writtenValue } from './registers.testing.ts';
import { RelaxedReads } from './relaxed-reads.ts';

const proposer = proposerIdFor('us-1.aaaa' as StoreId, 'life');
const ballot = (round: number) => ({ round, proposer });
const accept = (round: number, chosen: number | null): Accept => ({
  kind: 'accept',
  ballot: ballot(round),
  value: writtenValue(round),
  next: null,
  members: [],
  chosen: chosen === null ? null : ballot(chosen),
});
const silent = () => undefined;
const log = { debug: silent, info: silent, warn: silent, error: silent };

/** Relaxed reads at an acceptor that receives no flags, of a row that comes once `isSlow` resolves. */
function readsOf({ acceptor, clock, store, disk }: AcceptorAlone) {
  const flags = new ChosenFlags(acceptor, clock, log, () => false, silent, silent);
  store.onCommit(({ rows }) => {
    for (const { key, record } of rows) {
      const { accepted, committed } = decodeRegister(record);
      flags.onRow(key, accepted?.ballot, committed?.ballot);
    }
  });
  const database = { isSlow: Promise.resolve() };
  const context = {
    catalog: { isReplicaHere: () => true, byId: silent },
    bootstrap: { isBootstrapped: () => true },
    incompleteStores: { includesThisStore: false },
    self: { whoAmI: () => ({}) },
    metrics: { readsLocal: 0 },
    peers: { otherStores: () => [], nodesSharingOwnStore: () => [] },
    localStore: {
      readBytes: async () => {
        const bytes = disk.durableRecord(KEY);
        await database.isSlow;
        return bytes;
      },
    },
    clock,
    sleeps: new Sleeps(clock),
    store,
  } as unknown as NodeContext;
  const noted: number[] = [];
  const unfinished = {
    trackDiscovered: (_key: string, { round }: { round: number }) => noted.push(round),
    mayHaveMissedLaterValue: () => false,
  };
  const view = new VisibleRegister(flags, () => 0);
  const reads = new RelaxedReads(context, flags, view, unfinished as unknown as UnfinishedProposals);
  const read = async () =>
    (await reads.read(KEY, startRequest(clock, { requestId: 'test', level: 'eventual', timeoutMs: 100 }))).value
      ?.version;
  /** The version that a listing shows, or a node that holds no replica. */
  const viewed = () =>
    decodeRegister(view.visibleBytes(KEY, disk.durableRecord(KEY) as Uint8Array)).committed?.value?.version;
  return { flags, database, noted, read, viewed };
}

describe('a relaxed read', () => {
  it('does not go back where the row is written anew while it is read from a slow database', () =>
    onAcceptor(async (acceptor) => {
      const { flags, database, noted, read } = readsOf(acceptor);
      await acceptor.answer(accept(3, null));
      flags.add(KEY, ballot(3));
      await acceptor.answer(accept(5, 3));
      flags.add(KEY, ballot(5));
      expect(await read()).toBe(5);
      database.isSlow = acceptor.answer(accept(7, 5)).then(silent);
      const meanwhile = read();
      await database.isSlow;
      expect([acceptor.durable()?.accepted?.ballot.round, flags.count]).toEqual([7, 0]);
      expect([await meanwhile, await read()]).toEqual([5, 5]);
      // What was accepted last and not known to be chosen is looked into; what was seen of before is not.
      expect(noted).toEqual([7]);
    }));

  it('does not go back where something is accepted over what it has shown, by one who did not know that it was chosen', () =>
    onAcceptor(async (acceptor) => {
      const { flags, read } = readsOf(acceptor);
      await acceptor.answer(accept(3, null));
      flags.add(KEY, ballot(3));
      expect(await read()).toBe(3);
      await acceptor.answer(accept(5, null));
      expect([acceptor.durable()?.committed, await read()]).toEqual([undefined, 3]);
      await acceptor.answer(accept(7, 5));
      expect(await read()).toBe(5);
    }));

  it.each(['a read here', 'a listing or another node'])('is followed by nothing older, where %s was shown it', (who) =>
    onAcceptor(async (acceptor) => {
      const { flags, read, viewed } = readsOf(acceptor);
      await acceptor.answer(accept(3, null));
      flags.add(KEY, ballot(3));
      expect(who === 'a read here' ? await read() : viewed()).toBe(3);
      await acceptor.answer(accept(5, null));
      expect([acceptor.durable()?.committed, await read(), viewed()]).toEqual([undefined, 3, 3]);
      await acceptor.answer(accept(7, 5));
      expect([await read(), viewed()]).toEqual([5, 5]);
    }),
  );
});
